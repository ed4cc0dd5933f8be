"""Runs both projections on Kafka: workers, the journal, ownership of partitions and snapshots."""
