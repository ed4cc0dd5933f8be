"""What every service with a database does to notice a restore, and to report it for review."""
