"""The syntax of targets and their checks, shared by the agents, the status service and the console."""
