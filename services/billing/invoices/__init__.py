"""Drafts, schedules, issues and emails invoices and credit notes, and finds the credits that no invoice will
settle."""
