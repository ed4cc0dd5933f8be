"""What the status service answers about customers' figures, for it and for those who ask."""
