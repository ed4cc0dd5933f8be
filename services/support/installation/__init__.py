"""What is about the installation rather than about support: sign-in, staff, profile, backups and setup."""
