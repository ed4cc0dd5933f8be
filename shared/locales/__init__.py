"""Languages: translations, and how dates, durations and amounts are written."""
