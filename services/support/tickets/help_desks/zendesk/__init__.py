"""Reads tickets from Zendesk."""
