"""Late facts: events that changed downtime, a verdict or a credit after the fact. `rule.py` defines them."""
