"""Conditions that need a person: how a service declares and finds them, and how others collect them."""
