"""Batches of credits that staff import into another billing system as credit notes, and settle together."""
