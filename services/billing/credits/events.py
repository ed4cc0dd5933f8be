"""Publishes an event on the topic billing.credits when a credit is approved for deduction, and when it is
settled.

The events are stored in the transaction that changes the ledger, so no event is lost. An external billing
system needs only this topic. The topic sla.credits is unsuitable for it, because it also has held and
unclaimed credits.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from msgspec.structs import replace
from sqlalchemy import Connection, insert, select

from garant.client.author import CONTACT_PREFIX, current_author
from garant.events import CreditApproved, CreditDecision, CreditSettled
from garant.events.billing import SettledBy
from garant.events.codec import decode_billing_event
from garant.money import Amount
from garant.time import Instant
from services.billing.credits.balances import OWED, CreditBalance, LedgerEntry, UnsettledCredit
from services.billing.credits.email_queue import queue_credits
from services.billing.credits.purposes import RESTORED
from services.billing.tables import CREDIT_OUTBOX, credit_events, ledger_entries
from shared.clock import Clock


def publish_approved(
    connection: Connection,
    balance: CreditBalance,
    clock: Clock,
    decision: CreditDecision | None = None,
    author: str | None = None,
) -> None:
    """Publishes `CreditApproved` if the credit's deductible amount has changed. The caller must hold the lock
    of the subscription. `author` is who claimed or released the credit; a `decision` names its own author.

    While a credit is held or unclaimed, increases wait. Decreases never wait: another credit may use the
    freed room under a cap, so waiting could let the approved total exceed it. If a new revision makes an
    approved credit require a claim, the approved amount falls to what was already deducted.

    Nothing is published for:
    - an incomplete credit, or a credit that has needed a claim from the start and is still unclaimed;
    - a credit that was written off because the vendor never promised its terms;
    - a revision that was approved before a database restore, and is now booked a second time.

    A `decision` is always published, so that a restore can book it again. If the total is unchanged, the
    event has the amount 0. Such an event approves nothing and queues no email.
    """
    publish_all_approved(connection, [balance], clock, decision, author)


def publish_all_approved(
    connection: Connection,
    balances: Sequence[CreditBalance],
    clock: Clock,
    decision: CreditDecision | None = None,
    author: str | None = None,
) -> None:
    """Does the work of `publish_approved` for each of `balances`, in order. A credit may appear in `balances`
    several times."""
    if decision is None:
        queue_credits(connection, (), [one for one in balances if one.is_unclaimed], clock)
        balances = [one for one in balances if _may_be_approved(one)]
    if not balances:
        return
    approved, events = read_approved(connection, {one.subscription for one in balances}), []
    author = name_author(decision.author if decision else author)
    for balance in balances:
        earlier, revision = approved[balance.subscription, balance.credit], max(balance.revisions)
        total = before = sum(int(one.amount) for one in earlier)
        if _may_be_approved(balance) and all(one.revision <= revision for one in earlier):
            # A credit with nothing open is not `held`, but a restore would read an approval as a release.
            is_decided = decision or balance.settled
            is_unreleased = balance.has_claim_hold or (is_decided and balance.needs_release)
            is_waiting = balance.is_unclaimed or balance.held or is_unreleased
            total = min(before, balance.payable - balance.claimable) if is_waiting else balance.payable
        if decision and decision.kind == OWED:  # one answer covers many credits, each in full
            decision = replace(decision, amount=balance.granted)
        if total != before or decision:
            event = CreditApproved(
                account=balance.account,
                subscription=balance.subscription,
                credit=balance.credit,
                revision=revision,
                amount=Amount(total - before),
                total=Amount(total),
                currency=balance.currency,
                cause=balance.cause,  # type: ignore[arg-type]
                period=balance.period,
                decision=decision,
            )
            earlier.append(event)
            events.append((event, {"subscription": event.subscription, "author": author}))
    CREDIT_OUTBOX.add_all(connection, events, clock)
    queue_credits(connection, [event for event, _ in events if event.amount], (), clock)


def name_author(author: str | None) -> str | None:
    """Returns the author to put in an event. A contact becomes "customer", as events cannot be erased."""
    return "customer" if author and author.startswith(CONTACT_PREFIX) else author or None


def _may_be_approved(balance: CreditBalance) -> bool:
    is_paid_unclaimed = balance.settled and balance.needs_claim and not balance.claimed
    has_always_waited = (balance.is_unclaimed or is_paid_unclaimed) and not balance.was_automatic
    return not (balance.incomplete or balance.is_unpromised_write_off or has_always_waited)


def read_approved(
    connection: Connection, subscriptions: Collection[str]
) -> defaultdict[tuple[str, str], list[CreditApproved]]:
    """Returns the `CreditApproved` events that were recorded so far, by subscription and credit id."""
    c = credit_events.c
    approved = defaultdict[tuple[str, str], list[CreditApproved]](list)
    for text in connection.scalars(select(c.event).where(c.subscription.in_(subscriptions))).all():
        if isinstance(event := decode_billing_event(text.encode()), CreditApproved):
            approved[event.subscription, event.credit].append(event)
    return approved


def record_use(
    connection: Connection,
    now: Instant,
    document: str,
    of: CreditBalance | LedgerEntry | UnsettledCredit,
    amount: int,
    decision: CreditDecision | None = None,
    /,
    **entry: Any,
) -> None:
    """Records that a credit was used: adds a ledger entry, and publishes `CreditSettled`.

    `of` identifies the credit, and `amount` is added to its open amount. `document` is the number of the
    invoice or credit note, or the reference of a payment. `entry` has the ledger entry's other columns. `of`
    may also be a price change. That needs the event too, or a restored database would refund it twice.
    """
    names = ("account", "subscription", "credit", "cause", "period", "currency")
    same = {name: getattr(of, name) for name in names}
    key, author = entry.get("settlement_key"), name_author(entry.get("author", current_author()))
    connection.execute(insert(ledger_entries).values(booked_at=now, amount=amount, **same, **entry))
    event = CreditSettled(
        account=of.account,
        subscription=of.subscription,
        credit=of.credit,
        amount=Amount(-amount),
        currency=of.currency,
        document=document,
        by=_settled_by(document, entry),
        settlement=None if key == document else key,
        decision=decision,
        document_date=entry.get("document_date"),
    )
    CREDIT_OUTBOX.add(connection, event, lambda: now, None, subscription=event.subscription, author=author)


def _settled_by(document: str, entry: Mapping[str, Any]) -> SettledBy | None:
    if entry["kind"] != "settlement":
        return "void" if entry["kind"] == "reversal" else "invoice"
    if entry["purpose"] == "offset":
        return None  # nothing was paid, and a new value would break consumers that know only the old ones
    if entry["settlement_key"].startswith(f"{RESTORED}line/{document}/"):
        return "invoice"
    if entry.get("document") is not None:
        is_lost_invoice = entry["settlement_key"].startswith(f"{RESTORED}{document}/")
        return "void" if is_lost_invoice else "other-system"
    return "hand" if entry["settlement_key"] == document else "credit-note"
