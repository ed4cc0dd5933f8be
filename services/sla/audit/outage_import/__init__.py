"""History from a former monitor: its table is read, compared with what is known, and published."""
