"""Alerts to staff: what they say (`messages.py`), and in which words (`wording.py`)."""
