"""A second implementation of the published promise, slow and plain. It shares no code with the product."""
