"""What other programs import: `garant.events`, `garant.client` and `garant.replay`."""
