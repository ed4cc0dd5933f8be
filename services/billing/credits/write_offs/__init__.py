"""Credits that are forfeited when their subscription ends."""
