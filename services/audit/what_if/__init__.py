"""What other terms would have cost in the past."""
