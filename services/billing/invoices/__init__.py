"""Invoices and credit notes: drafts, their schedule, issuing, and emails."""
