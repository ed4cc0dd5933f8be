"""Customers' contacts and the vendor's staff, and how both sign in."""
