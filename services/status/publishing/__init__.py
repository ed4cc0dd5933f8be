"""Turns staff's requests into Kafka events, one request at a time and without duplicates."""
