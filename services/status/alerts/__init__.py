"""Alerts to staff: targets, urgent tickets, error budgets and long outages, once for each cause."""
