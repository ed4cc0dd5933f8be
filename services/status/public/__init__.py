"""The process that faces the public. It has no secret, and imports nothing of the staff's side, Kafka or
the database (ADR 29)."""
