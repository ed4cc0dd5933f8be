"""What is left to set up in a new installation."""
