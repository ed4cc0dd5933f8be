"""Connectors put credits on the invoices of other billing systems. Each has a folder, and an entry in
`registry.py`."""
