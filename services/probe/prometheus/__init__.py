"""Lets an agent read blackbox_exporter's results from Prometheus, instead of probing the targets itself."""
