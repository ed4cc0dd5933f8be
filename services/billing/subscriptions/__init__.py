"""Subscriptions: their state, plans and closed months."""
