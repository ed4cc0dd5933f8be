"""How an agent over HTTPS gets its targets from the receiver, and sends its results there."""
