"""Tables that people save as CSV or xlsx, and text that Garant writes into their cells."""
