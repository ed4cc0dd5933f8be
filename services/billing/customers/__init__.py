"""Who is invoiced and who invoices: customers, the seller, and VAT."""
