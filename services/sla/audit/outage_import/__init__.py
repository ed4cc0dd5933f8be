"""Reads a former monitor's outages, compares them with Garant's history, and publishes corrections."""
