"""Credits that staff decline, or that are forfeited when their subscription ends."""
