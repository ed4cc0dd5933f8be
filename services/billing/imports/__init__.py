"""Imports subscriptions with their billing details, and lists the invoices that then wait for a decision."""
