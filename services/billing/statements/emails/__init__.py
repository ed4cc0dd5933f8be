"""Emails monthly statements and credit changes to customers."""
