"""The bodies and queries that the status service takes. These modules import pydantic."""
