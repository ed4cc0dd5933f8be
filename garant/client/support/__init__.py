"""The support service's HTTP API."""
