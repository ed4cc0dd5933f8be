"""Finds out from the outbox what became of the emails that other services asked for.

Those services know only that support took a request. Whatever says that somebody was emailed asks here.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection
from typing import Any

from sqlalchemy import Connection, Row, select

from garant.client.support.deliveries import Delivery
from services.support.mail.sending.outbox import make_id
from services.support.notifications.invoice_emails import DOCUMENT_KINDS
from services.support.tables import outgoing_emails
from shared.database.long_lists import select_in
from shared.requests.support.deliveries import SearchDeliveries

_c = outgoing_emails.c
_EMAILS = select(_c.id, _c.account, _c.state, _c.sent_at)
_EmailsByKey = dict[str, list[Row[*tuple[Any, ...]]]]


def read_deliveries(connection: Connection, search: SearchDeliveries) -> dict[str, Delivery]:
    """Returns the delivery of each of the search's keys."""
    find = {"document": _find_documents, "statement": _find_statements, "alert": _find_alerts}[search.kind]
    found = find(connection, set(search.keys))
    return {key: _summarize(found.get(key, [])) for key in search.keys}


def _summarize(emails: list[Row[*tuple[Any, ...]]]) -> Delivery:
    sent_at = (one.sent_at for one in emails if one.state == "accepted" and one.sent_at)
    return Delivery(states=Counter(sorted(one.state for one in emails)), sent_at=min(sent_at, default=None))


def _find_documents(connection: Connection, keys: Collection[str]) -> _EmailsByKey:
    ids = (f"{kind}/{key}" for kind in DOCUMENT_KINDS for key in keys)
    return {row.id.partition("/")[2]: [row] for row in select_in(connection, _EMAILS, _c.id, ids)}


def _find_statements(connection: Connection, keys: Collection[str]) -> _EmailsByKey:
    """Returns the emails of each statement's latest correction, or else those of the statement itself."""
    accounts = {key.rpartition("/")[0] for key in keys}
    editions = defaultdict[tuple[str, int], list[Row[*tuple[Any, ...]]]](list)
    for row in select_in(connection, _EMAILS.where(_c.purpose == "statement"), _c.account, accounts):
        _, month, *requested_at, _ = row.id.split("/")
        editions[f"{row.account}/{month}", int(requested_at[0]) if requested_at else 0].append(row)
    return {key: editions[key, requested_at] for key, requested_at in sorted(editions)}


def _find_alerts(connection: Connection, keys: Collection[str]) -> _EmailsByKey:
    found = {}
    for key in keys:
        # The id ends with the recipient's hash in hexadecimal. A range can use the index, which LIKE cannot.
        start = make_id("alert", key) + "/~"
        rows = connection.execute(_EMAILS.where(_c.id.between(start, f"{start}g")))
        found[key] = [row for row in rows if row.id.startswith(start)]  # a collation may ignore the "/~"
    return found
