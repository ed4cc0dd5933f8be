"""Downtime that only other monitors have reported, and the credits that rest on it (ADR 0012)."""
