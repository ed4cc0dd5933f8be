"""Planned maintenance as staff announce it."""
