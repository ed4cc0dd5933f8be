"""Customers' contacts, their email domains, and their access to the portal."""
