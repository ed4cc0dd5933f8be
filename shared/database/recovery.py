"""Labels that say how a table recovers when its database is restored from a dump and Kafka is intact.

Every table declares `REBUILT`, `PARTLY_REBUILT` or `PRIMARY` as its `info`. Do not write repair code for a
new feature: just label its tables. Data that cannot be rebuilt is covered by the backups, and by the review
that follows every restore.
"""

from __future__ import annotations

from typing import Any

REBUILT: dict[str, Any] = {"recovery": "rebuilt"}
"""The table gets all its rows back from Kafka. tests/system/faults/test_restored_databases.py proves that."""
PARTLY_REBUILT: dict[str, Any] = {"recovery": "partly rebuilt"}
"""Some rows or columns come back from Kafka, the mailbox or another system. The rest is only in the dump."""
PRIMARY: dict[str, Any] = {"recovery": "primary"}
"""Only the database has the rows, so what was written since the dump is lost."""


def rebuilt_except(*bookkeeping: str) -> dict[str, Any]:
    """Like `REBUILT`, but the `bookkeeping` columns, such as a booking time, may differ after a restore."""
    return REBUILT | {"bookkeeping": bookkeeping}
