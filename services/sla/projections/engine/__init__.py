"""The SLA projection: keeps the history, and applies the promises again only where an event matters."""
