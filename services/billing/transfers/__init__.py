"""Credits on the invoices of another billing system."""
