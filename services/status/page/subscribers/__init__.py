"""Notifies subscribers and customers of changes on the status page, by email and by webhook."""
