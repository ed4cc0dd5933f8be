"""Signed evidence for customers, and the keys that sign it."""
