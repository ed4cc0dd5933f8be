"""Fetches emails from an IMAP mailbox."""
