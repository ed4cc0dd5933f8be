"""Invoices and credit notes: drafts, their schedule, issuing, emails, and what no invoice settles."""
