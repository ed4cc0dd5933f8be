"""The vendor's own people: their names, roles and access to the console."""
