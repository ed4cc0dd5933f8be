"""Customers' figures for staff, for billing and for the portal, from a replica of the SLA projection."""
