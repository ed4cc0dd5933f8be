"""The receiver: the public process to which agents and other monitors report over HTTPS."""
