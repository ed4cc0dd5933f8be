"""Finds the subscriptions that a sheet would start a second time, because it has gained a column of IDs."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from sqlalchemy import Connection, select

from services.billing.subscriptions.store import read_subscriptions
from services.billing.tables import subscriptions
from shared.requests.billing.imports import ImportRow


def find_twins(connection: Connection, new: Sequence[ImportRow], listed: Collection[str]) -> dict[str, str]:
    """Returns, by the ID of a `new` row, an existing subscription with the row's account and start. It counts
    only if the import has not `listed` it, and if its ID begins with the account's, as generated IDs do."""
    rows, c = [row for row in new if "new-subscriptions" not in row.confirmed], subscriptions.c
    own = connection.execute(
        select(c.subscription, c.account).where(c.account.in_({r.account for r in rows}))
    )
    ids = [id for id, account in own if id not in listed and f"{id}-".startswith(f"{account}-")]
    started = (one.started for one in read_subscriptions(connection, ids).values())
    by_start = {(one.account, one.starts_on): one.subscription for one in started}
    return {
        row.subscription: by_start[row.account, row.starts_on]
        for row in rows
        if row.account and row.starts_on and (row.account, row.starts_on) in by_start
    }
