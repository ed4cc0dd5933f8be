"""Carries out what staff request: once, in turn, and as events on Kafka."""
