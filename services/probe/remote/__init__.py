"""An agent's HTTPS mode: the agent fetches its targets from the receiver, and sends its results there."""
