"""The bodies and queries of support's API."""
