"""What becomes of results: they are reviewed, logged, kept on disk while Kafka is away, and published."""
