"""Alerts staff to conditions (problems that need a person) in any service, and sends a heartbeat while the
vital services work."""
