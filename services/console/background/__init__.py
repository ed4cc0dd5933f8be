"""Background tasks for work that takes too long for a single page request."""
