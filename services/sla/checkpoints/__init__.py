"""Checkpoints: saved states from which a credit is recalculated without a full replay (docs/adr/0025)."""
