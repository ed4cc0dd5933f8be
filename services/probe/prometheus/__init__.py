"""A Prometheus as a location: the agent reads what blackbox_exporter found instead of probing."""
