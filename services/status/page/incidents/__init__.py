"""Incidents as staff write them."""
