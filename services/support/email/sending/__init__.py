"""The outbox: from a queued email to the relay's answer, its bounces, and packing it."""
