"""Infrastructure for billing's periodic work: caching, polling, stopping, and detecting clock jumps."""
