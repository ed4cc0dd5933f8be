"""The process that serves the status page to the public. It holds no secrets, and imports no code for staff,
Kafka or the database (ADR 29)."""
