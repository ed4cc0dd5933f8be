"""The command `garant`."""
