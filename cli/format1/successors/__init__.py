"""The commands, settings and routes of format 1 lead to their successors. `table.py` has them all."""
