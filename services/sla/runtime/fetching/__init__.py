"""Fast ways to read many records from Kafka."""
