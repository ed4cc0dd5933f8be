"""Erases a person from all tickets, emails and notes."""
