"""Queries to the other services that several of the console's screens share."""
