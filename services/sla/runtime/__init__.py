"""Runs the uptime and SLA projections on Kafka: workers, the journal, snapshots and partition ownership."""
