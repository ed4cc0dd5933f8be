"""Tickets: where they come from, their deadlines, and what staff do with them."""
