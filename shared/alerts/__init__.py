"""Alerts to staff: their kinds and their wording."""
