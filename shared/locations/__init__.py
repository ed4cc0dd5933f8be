"""The locations that report to the receiver over HTTPS: agents, and other monitors."""
