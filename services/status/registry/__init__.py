"""What staff declare: terms, targets, locations, maintenance, corrections and imported outages."""
