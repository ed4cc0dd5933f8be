"""Composes, sends and parses emails, and fetches them from a mailbox."""
