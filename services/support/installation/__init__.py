"""Installation-wide features in the support service: sign-in, staff, profile, backups and setup."""
