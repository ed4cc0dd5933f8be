"""What the clients of outside HTTP servers have in common."""
