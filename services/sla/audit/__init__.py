"""Replays the journal to prove why a credit was granted. Live processing does not use this package."""
