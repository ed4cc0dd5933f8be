"""The SLA projection: stores the history, and recomputes only the results that an event can affect."""
