"""What a table gets back when its database is restored from a dump and Kafka is intact.

Every table declares one of `REBUILT`, `PARTLY_REBUILT` and `PRIMARY` as its `info`. A new feature gets no
repair code of its own. It declares its tables, and their primary data is covered by the backups and by the
one review that follows every restore.
"""

from __future__ import annotations

from typing import Any

REBUILT: dict[str, Any] = {"recovery": "rebuilt"}
"""The table gets all its rows back from Kafka. tests/faults/test_restored_databases.py proves that."""
PARTLY_REBUILT: dict[str, Any] = {"recovery": "partly rebuilt"}
"""Some rows or columns come back from Kafka, the mailbox or another system. The rest is primary."""
PRIMARY: dict[str, Any] = {"recovery": "primary"}
"""Only the database has the rows, so what was written since the dump is lost."""


def rebuilt_except(*bookkeeping: str) -> dict[str, Any]:
    """`REBUILT`, except that these columns may differ afterwards, such as the time of booking."""
    return REBUILT | {"bookkeeping": bookkeeping}
