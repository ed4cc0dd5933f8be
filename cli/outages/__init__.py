"""`garant outage`: history from a former monitor, and the credits that follow from it."""
