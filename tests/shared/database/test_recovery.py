"""Every table says what a restore gives back. tests/system/faults/test_restored_databases.py checks that."""

import pytest
from sqlalchemy import Table

from services.billing import tables as billing
from services.status import tables as status
from services.support import tables as support
from shared.database.recovery import PARTLY_REBUILT, PRIMARY, REBUILT


@pytest.mark.parametrize("service", [billing, support, status], ids=lambda one: one.__name__)
def test_every_table_declares_whether_it_is_rebuilt_partly_rebuilt_or_primary(service) -> None:
    undeclared = [name for name, table in service.metadata.tables.items() if not is_declared(table)]
    assert undeclared == [], "give each of these tables an `info` from shared/database/recovery.py"


def is_declared(table: Table) -> bool:
    """Bookkeeping columns must exist, and cannot be those that identify a row."""
    kinds = [one["recovery"] for one in (REBUILT, PARTLY_REBUILT, PRIMARY)]
    values = {column.name for column in table.c if not column.primary_key}
    return table.info.get("recovery") in kinds and values.issuperset(table.info.get("bookkeeping", ()))
