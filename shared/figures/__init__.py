"""Views of customers' figures that several services share: monitoring gaps, list rows and CSV reports."""
