"""What billing does after its database was restored from a dump."""
