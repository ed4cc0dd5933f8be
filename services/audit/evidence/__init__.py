"""Evidence that a customer can keep: a replay file of one account's own history."""
