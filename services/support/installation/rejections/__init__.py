"""Tracks the events that were rejected or unreadable, and so had no effect, for staff to resolve."""
