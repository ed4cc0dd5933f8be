"""The last backup, and the review that follows a restore."""
