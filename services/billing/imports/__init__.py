"""Imports of subscriptions with their billing details, and the invoices that wait after one."""
