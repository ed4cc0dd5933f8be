"""Emails themselves: writing, reading and sending them, and fetching them from a mailbox."""
