"""Redirects the first release's commands, settings and routes to their successors, listed in `table.py`."""
