"""Finds the credits that were granted under Garant's built-in terms, if the vendor never promised those terms
to its customers, or has not chosen them yet."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from datetime import date

from msgspec.structs import replace
from sqlalchemy import Connection, select

from garant.events import Credit
from garant.events.billing import GOODWILL
from garant.events.codec import decode_ledger_record
from garant.terms import BUILT_IN_VERSION
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.store import read_subscriptions
from services.billing.tables import counters, ledger_entries, releases
from shared.database.outbox_restore import read_counter
from shared.terms.credit_periods import is_credit_promised, split_credit_id
from shared.terms.versions import TermsVersions

KEEPS_BUILT_IN = "built-in terms.kept"
"""The name of a row in `counters` that exists once the vendor has chosen the built-in terms."""
_entry = ledger_entries.c


def as_chosen(connection: Connection, terms: TermsVersions) -> TermsVersions:
    """Returns `terms`, in which the built-in terms count as promised only if the vendor has chosen them.
    First terms that say `built_in_applied` do not prove a choice, because that is their event's default."""
    if terms.is_promised(BUILT_IN_VERSION) and not read_counter(connection, counters, KEEPS_BUILT_IN):
        return replace(terms, built_in_applied=False)
    return terms


def rest_on_built_in_terms(
    connection: Connection, credits: Sequence[Credit], terms: TermsVersions
) -> list[bool]:
    """Returns for each of `credits` whether it is payable only because of Garant's built-in terms, although
    the vendor never promised those terms, or has not chosen them yet.

    Example: a credit is granted under the built-in terms. The vendor then backdates its own terms, which
    require a claim. The ledger would still pay without a claim, because it keeps the milder restrictions of
    the credit's first revision.
    """
    terms = as_chosen(connection, terms)
    if terms.is_promised(BUILT_IN_VERSION):
        return [False] * len(credits)
    subscriptions = {one.subscription for one in credits}
    starts = _read_starts(connection, subscriptions)
    first = select(_entry.record).where(_entry.subscription.in_(subscriptions), _entry.revision == 1)
    booked = (decode_ledger_record(record.encode()) for record in connection.scalars(first))
    built_in = {one.credit for one in (*booked, *credits) if not terms.is_promised(one.terms)}
    return [
        one.credit in built_in and not one.calculation.keys().isdisjoint(("claim", "at_end"))
        if terms.is_promised(one.terms)
        else not is_credit_promised(terms, one.period, starts.get(one.subscription, date.min))
        for one in credits
    ]


def find_hidden_credits(connection: Connection, account: str) -> set[str]:
    """Returns the ids of the account's credits that are hidden from the customer, because the vendor has not
    promised them. A credit that staff have released, or that an invoice has deducted, is not hidden."""
    terms = as_chosen(connection, accepted_terms(connection))
    if terms.is_promised(BUILT_IN_VERSION):
        return set()
    columns = _entry["subscription", "credit", "period", "invoice", "document"]
    entries = connection.execute(
        select(*columns).where(_entry.account == account, _entry.cause != GOODWILL)
    ).all()
    subscriptions = {one.subscription for one in entries}
    starts = _read_starts(connection, subscriptions)
    released = connection.scalars(select(releases.c.credit).where(releases.c.subscription.in_(subscriptions)))
    return {
        one.credit
        for one in entries
        if not is_credit_promised(terms, one.period, starts.get(one.subscription, date.min))
    } - {*released, *(one.credit for one in entries if one.invoice or one.document)}


def find_unpromised(connection: Connection, credits: Collection[str]) -> set[str]:
    """Returns those of the credit ids whose period falls under built-in terms that the vendor has not chosen.
    The credits need not be booked yet."""
    terms = as_chosen(connection, accepted_terms(connection))
    if terms.is_promised(BUILT_IN_VERSION):
        return set()
    parts = {one: split_credit_id(one) for one in credits}
    starts = _read_starts(connection, {subscription for subscription, _, _ in parts.values()})
    return {
        one
        for one, (subscription, _, period) in parts.items()
        if not is_credit_promised(terms, period, starts.get(subscription, date.min))
    }


def _read_starts(connection: Connection, subscriptions: Collection[str]) -> dict[str, date]:
    return {
        id: one.started.starts_on for id, one in read_subscriptions(connection, list(subscriptions)).items()
    }
