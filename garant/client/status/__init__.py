"""The status service's HTTP API for staff."""
