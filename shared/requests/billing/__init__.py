"""The bodies and queries of requests to billing."""
