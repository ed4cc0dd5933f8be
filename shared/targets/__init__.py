"""How targets and their checks are written, for the agents, the status service and the console."""
