"""`garant backup` and `garant restore`: the archive, and beside it dumps of the databases and files."""
