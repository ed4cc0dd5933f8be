"""The roll-forward: how the vendor's debt from credits changed within a range of days."""
