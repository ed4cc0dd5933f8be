"""Kafka: logging in, creating topics, reading them, and publishing."""
