"""A customer's months, outages and tickets, calculated on request from the SLA projection."""
