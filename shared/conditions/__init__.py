"""Conditions are operational problems that staff must fix. This package finds and collects them."""
