"""Asks the agent's name servers directly when a lookup fails or is slow, to learn whose fault that is."""
