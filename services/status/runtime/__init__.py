"""The tasks and the child process of the status service."""
