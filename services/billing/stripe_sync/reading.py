"""Updates the history of a subscription from Stripe's responses.

The current state comes from the subscription itself. Events only add the times of changes and the states in
between. So repeated or reordered events do no harm, and a lost event only loses the date of a change.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from decimal import Decimal
from functools import partial
from itertools import groupby

import structlog
from msgspec.structs import replace

from garant.choices import LANGUAGES
from services.billing.stripe_sync.account import Account
from services.billing.stripe_sync.history import NEVER, History, Item, Version
from services.billing.stripe_sync.prices import read_discounts, read_invoiced, read_item, read_period
from services.billing.transfers.connectors.stripe.client import Json, metadata_of

log = structlog.get_logger()

UNEXPECTED = (ArithmeticError, AttributeError, LookupError, TypeError, ValueError)
"""The exceptions that are raised when a response from Stripe has an unexpected shape."""
_FREE = ("trialing", "paused", "incomplete", "incomplete_expired")
_DAY_S = 86_400


def read_history(
    account: Account, found: Json, events: Sequence[Json], known: History | None, now: int
) -> History:
    """Returns the `known` history, extended with `events` and with the current subscription, `found`."""
    discounts, invoiced = (known.discounts, known.invoiced) if known else ({}, {})
    taxes = {one.product: one.tax_percent for one in known.latest.items if not one.unpriced} if known else {}
    read = partial(_read_version, account, taxes)
    try:
        present, discounts = read(found), read_discounts(account, found, discounts, now)
        invoiced = read_invoiced(found, present.items[0].months, invoiced) if discounts else {}
    except UNEXPECTED as error:  # one subscription must not hold up the others
        log.error("billing.stripe.unreadable", subscription=found["id"], error=type(error).__name__)
        items = (
            Item(one["id"], one["price"]["product"], unpriced="unreadable") for one in found["items"]["data"]
        )
        present = _read_status(found, tuple(items))
    told = dict(_read_events(read, found, events, present))
    past = _revise_past(known, found, present) if known else {}
    versions = (past or _assume_past(account, found, next(iter(told.values()), present), now)) | told
    last_at = max(versions)
    # The end of a trial, a resumption or a new interval starts a billing period, so its anchor is their date.
    is_restarted = versions[last_at].is_free or versions[last_at].anchor != present.anchor
    versions[present.anchor if is_restarted and last_at < present.anchor < now else max(now, last_at)] = (
        present
    )
    return History(
        found["id"],
        found["customer"]["id"],
        found["currency"].upper(),
        known.first_read_at if known else now,
        {next(times): version for version, times in groupby(sorted(versions), versions.__getitem__)},
        discounts,
        _read_end(found),
        {} if found.get("ended_at") and known else _read_customer(found["customer"]),
        invoiced=invoiced,
        has_ended=bool(found.get("ended_at")),
    )


def _read_version(account: Account, taxes: Mapping[str, Decimal], subscription: Json) -> Version:
    items = (read_item(account, subscription, one, taxes) for one in subscription["items"]["data"])
    return _read_status(subscription, tuple(items))


def _read_status(subscription: Json, items: tuple[Item, ...]) -> Version:
    pause = subscription.get("pause_collection")
    return Version(
        items,
        subscription["billing_cycle_anchor"],
        _read_metadata(subscription),
        is_free=subscription["status"] in _FREE,
        is_waived=pause is not None and pause["behavior"] != "keep_as_draft",
        resumes_at=pause and pause.get("resumes_at"),
        is_trial=subscription["status"] == "trialing",
    )


def _read_metadata(subscription: Json) -> dict[str, str]:
    pairs = ((key.strip().lower(), value.strip()) for key, value in metadata_of(subscription).items())
    return {key: value for key, value in pairs if key.startswith(("garant_", "garant-", "garant "))}


def _read_events(
    read: Callable[[Json], Version], found: Json, events: Sequence[Json], present: Version
) -> Iterator[tuple[int, Version]]:
    """Yields (time, version) for the subscription's events. An event may be unreadable, because it uses the
    API version of the Stripe account. An unreadable last event yields `present` instead."""
    own = [one for one in events if one["data"]["object"]["object"] == "subscription"]
    for at, together in groupby(own, lambda one: one["created"]):
        shown = []
        for snapshot in (one["data"]["object"] for one in together):
            with suppress(*UNEXPECTED):
                if not snapshot["items"].get("has_more"):
                    shown.append(read(snapshot | {"latest_invoice": found["latest_invoice"]}))
        # Events within the same second have no defined order.
        if at == own[-1]["created"] and (not shown or present in shown):
            yield at, present
        elif shown:
            yield at, shown[-1]


def _revise_past(known: History, found: Json, present: Version) -> dict[int, Version]:
    """Returns the subscription's stored versions, without those that Garant misread or could not read. An
    empty result tells the caller to reconstruct the past."""
    versions = mark_trials(known, found).versions
    if present.is_trial and all(one.is_free and not one.is_trial for one in versions.values()):
        return {}  # release 0.3.0 could mistake the paid time between two trials for the first trial
    if known.latest.is_unreadable and not present.is_unreadable:
        readable = {at: one for at, one in versions.items() if not one.is_unreadable}
        return readable and {min(versions): readable[min(readable)]} | readable
    return versions


def mark_trials(known: History, found: Json) -> History:
    """Repairs a history from release 0.3.0, which stored a trial that came after paid time as a pause. Sets
    `is_trial` on such versions. They are recognised by a billing `anchor` that is later than their start."""
    paid_at = min((at for at, one in known.versions.items() if not one.is_free), default=NEVER)
    trials = {
        at: replace(one, is_trial=True)
        for at, one in known.versions.items()
        if one.is_free and paid_at < at < min(one.anchor, found.get("trial_end") or 0)
    }
    return replace(known, versions=known.versions | trials)


def _assume_past(account: Account, found: Json, earliest: Version, now: int) -> dict[int, Version]:
    """Reconstructs the subscription's past versions, by start time. Stripe keeps no record of earlier items,
    so they are assumed to be those of `earliest`."""
    start, paid = found["start_date"], replace(earliest, is_free=False, is_waived=False, is_trial=False)
    if found["status"].startswith("incomplete"):
        return {start: earliest}
    versions = {start: paid}
    if trial_end := found.get("trial_end"):
        began, trial = found["trial_start"], replace(paid, is_free=True, is_trial=True)
        if began > start + _DAY_S:  # the trial has replaced the anchor, which is usually the start
            versions = {
                start: replace(paid, anchor=start) if paid.anchor == trial_end else paid,
                began: trial,
            }
        else:
            versions = {start: trial}
            # A second trial leaves `trial_start` at the first, so only invoices show paid time between them.
            has_restarted = read_period(found)[0] > began + _DAY_S
            if has_restarted and (paid_at := account.find_first_charge(found["id"], trial_end - _DAY_S)):
                versions[paid_at] = replace(paid, anchor=paid_at)
        if not earliest.is_free and trial_end <= (found.get("ended_at") or now):
            versions[trial_end] = paid
    if earliest.is_waived and (found["latest_invoice"] or {}).get("status") in ("void", "uncollectible"):
        versions[read_period(found)[0]] = earliest
    if paused := (found.get("status_details") or {}).get("paused"):
        versions[paused["transitioned_at"]] = replace(paid, is_free=True)
    return versions


def _read_end(found: Json) -> int | None:
    end: int | None = found.get("ended_at") or found.get("cancel_at")
    if end is None and found.get("cancel_at_period_end"):
        end = min(one["current_period_end"] for one in found["items"]["data"])
    return end if end and end < NEVER else None


def _read_customer(customer: Json) -> dict[str, str]:
    """Returns the customer's billing details. An address includes its empty fields, so that it completely
    replaces an older address."""
    name = next(filter(None, map(customer.get, ("business_name", "name", "description", "email"))), "")
    language = next((one[:2] for one in customer.get("preferred_locales") or () if one[:2] in LANGUAGES), "")
    details = {"name": name[:70], "email": customer.get("email") or "", "language": language}
    details = {field: value for field, value in details.items() if value}
    address = customer.get("address") or {}
    if re.fullmatch("[A-Z]{2}", address.get("country") or ""):  # Stripe takes any text
        street = ", ".join(filter(None, (address.get("line1"), address.get("line2"))))
        details |= {"street": street, "building_number": "", "town": address.get("city") or ""}
        details |= {field: address.get(field) or "" for field in ("postal_code", "state", "country")}
    return details
