"""`billing` is an empty database on SQLite. Tests whose SQL or locks matter run on PostgreSQL too:
`ON_BOTH`."""

from __future__ import annotations

from tests.services.billing.kit.fixtures import billing, http, kind

__all__ = ["billing", "http", "kind"]
