"""Reads a former monitor's outages from a table or from Statuspage's JSON."""
