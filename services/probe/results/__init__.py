"""The handling of results: they are reviewed, logged, spooled while Kafka is unreachable, and published."""
