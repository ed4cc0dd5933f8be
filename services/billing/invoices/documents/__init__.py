"""Invoices and credit notes as customers get them: PDF, QR-bill and Factur-X."""
