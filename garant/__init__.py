"""Garant's Python API for other programs: `garant.events`, `garant.client` and `garant.replay`."""
