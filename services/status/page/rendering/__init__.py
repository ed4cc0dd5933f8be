"""The public pages as files: HTML, feeds, JSON and badges, all made from a `Site` and nothing else."""
