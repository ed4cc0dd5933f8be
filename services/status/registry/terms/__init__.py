"""Publishes the terms of service, and selects the parts of them that the SLA page shows."""
