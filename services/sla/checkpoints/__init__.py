"""Checkpoints, from which a credit is calculated again without the history before them (docs/adr/0025)."""
