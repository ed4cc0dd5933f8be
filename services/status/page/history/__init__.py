"""What happened to each component, projected from the events of `uptime.changes` and `terms.events`."""
