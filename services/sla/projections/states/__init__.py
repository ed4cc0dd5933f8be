"""The uptime projection: probe results in, changes of each target's state out."""
