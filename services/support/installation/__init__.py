"""What belongs to the whole installation: the vendor's profile, backups, setup, and rejected events."""
