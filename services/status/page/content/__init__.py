"""What the page shows: its configuration, and the whole page as values."""
