"""Compares a former monitor's outages with Garant's history, and publishes them as corrections."""
