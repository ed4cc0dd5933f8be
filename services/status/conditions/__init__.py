"""Alerts staff to conditions (problems that need a person) in any service, and sends the heartbeat."""
