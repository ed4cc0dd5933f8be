"""The emails that a mailbox held before it was connected: which are ingested, and which are skipped."""
