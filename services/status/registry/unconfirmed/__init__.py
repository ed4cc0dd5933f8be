"""Downtime that only external monitors have reported, and the credits that depend on it (ADR 0012)."""
