"""Gets the SLA projection's state from the journal: a live replica, a snapshot, or a full replay."""
