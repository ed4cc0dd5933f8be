"""The demonstration: an application to break, 90 days of history, and a customer who writes to support."""
