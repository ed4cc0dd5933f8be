"""A service as a process: start and stop, health, logs and metrics."""
