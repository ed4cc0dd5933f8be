"""What an email says, who sent it, and which thread it belongs to."""
