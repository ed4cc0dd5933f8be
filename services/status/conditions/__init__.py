"""Tells people of the conditions of all services, and calls the heartbeat's URL while all is well."""
