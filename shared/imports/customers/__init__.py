"""Imports subscriptions, billing addresses and contacts from one sheet, for the command and the console."""
