"""What an event would do to credits, before it is published."""
