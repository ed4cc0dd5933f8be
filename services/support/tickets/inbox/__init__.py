"""Decides what becomes of an incoming email: a new ticket, a reply, or quarantine."""
