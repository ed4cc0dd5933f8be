"""Recovers billing's data after its database was restored from a dump."""
