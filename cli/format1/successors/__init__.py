"""Redirects the commands, settings and routes of format 1 to their successors, which `table.py` lists."""
