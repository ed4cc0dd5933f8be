"""The keys that sign customers' evidence. The page publishes their public halves."""
