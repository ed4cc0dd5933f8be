"""What staff see and do about targets: their states, the latest results of agents, and what to probe."""
