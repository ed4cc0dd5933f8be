"""Work that takes longer than people wait for a page."""
