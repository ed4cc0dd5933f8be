"""Converts billing's database. Each stored credit event is replaced with its exact bytes from the converted
topic, so that billing recognises the duplicate when the SLA service publishes the credit again."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from hashlib import sha256

from cli.format1.converted_history import ConvertedHistory
from cli.format1.databases.history import OTHER_TOPICS, map_credits
from cli.format1.databases.ledger_history import close_price_changes, publish_ledger
from cli.format1.databases.new_database import NewDatabase, convert_stored_event
from cli.format1.databases.old_database import OldDatabase, Values
from cli.format1.old_topics import NotConverted
from shared.topics import CREDITS, SUBSCRIPTION_EVENTS

_COUNTERS = {"subscription.facts": SUBSCRIPTION_EVENTS.name}


def convert_billing(sources: Mapping[str, OldDatabase], new: NewDatabase, history: ConvertedHistory) -> None:
    """Fills billing's new database. Raises NotConverted if the ledger has a credit that `history` lacks."""
    old, records = sources["billing"], map_credits(history)
    new.copy(old, "counters", lambda row: {"name": _COUNTERS.get(row["name"], row["name"])})
    for table in ("subscriptions", "positions", "invoices", "invoice_lines", "quota_warnings"):
        new.copy(old, table)
    new.copy(old, "subscription_facts", convert_stored_event)
    # Format 1 never invoiced a voided billing period again automatically.
    new.copy(old, "voids", lambda _: {"after_end": False})
    new.copy(old, "ledger_entries", partial(_convert_entry, records, {}))
    new.copy(old, "quarantine", partial(_convert_conflicting, records, set()))
    for table in ("outbox", "cap_checks", "releases"):
        new.copy(old, table)
    new.migrate()
    publish_ledger(new.connection)
    close_price_changes(new.connection)


def _convert_entry(records: Mapping[str, str], causes: dict[str, Values], row: Values) -> Values:
    if row["kind"] != "credit":  # in format 1, only the credit's own entry had a cause and a period
        return causes[row["credit"]]
    if row["record"] not in records:
        raise NotConverted(
            f"The old billing database has booked revision {row['revision']} of credit {row['credit']} from "
            f"a record that is not on {CREDITS.name}. {OTHER_TOPICS}"
        )
    causes[row["credit"]] = {"cause": row["cause"], "period": row["period"]}
    return {"record": records[row["record"]]}


def _convert_conflicting(records: Mapping[str, str], seen: set[str], row: Values) -> Values:
    record = records.get(row["record"], row["record"])
    if record in seen:  # the old records differed only in the journal's digest
        return {}
    seen.add(record)
    return {"record": record, "digest": sha256(record.encode()).hexdigest()}
