"""Explains why a credit was granted, down to the probe results."""
