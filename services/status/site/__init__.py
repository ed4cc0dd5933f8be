"""What the public page shows, and keeping it up to date."""
