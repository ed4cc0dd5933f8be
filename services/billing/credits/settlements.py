"""Credits and invoices that no coming invoice settles, and their settlement by hand."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from msgspec import Struct
from sqlalchemy import Connection, Engine, Row, select, update

from services.billing.credits.balances import (
    OFFSET_NOTE,
    PRICE,
    RESTORED,
    CreditBalance,
    LedgerEntry,
    UnsettledCredit,
    as_price_change,
    compute_balances,
    find_unsettled,
)
from services.billing.credits.events import record_use
from services.billing.credits.ledger import MAX_IN_QUERY, read_entries, reverse_write_offs
from services.billing.credits.sums import HELD_CREDITS, list_open_credits, read_ledgers
from services.billing.imports.holds import read_holds
from services.billing.invoices.draft import PriceChange
from services.billing.invoices.price_settlement import read_changes_of_all, read_price_changes
from services.billing.invoices.schedule import read_uninvoiced_terms
from services.billing.invoices.store import Invoice, list_invoices_after_end
from services.billing.subscriptions.state import Subscription
from services.billing.subscriptions.store import (
    find_subscription,
    read_subscription_pages,
    read_subscriptions,
    select_with_event,
)
from services.billing.tables import credit_transfers, invoices, ledger_entries
from shared.database import Clock, lock_name, write_transaction
from shared.errors import Conflict, InvalidRequest, NotFound
from shared.events import SubscriptionCancelled, SubscriptionChanged
from shared.money import Amount, format_amount
from shared.time import Instant


class Unsettled(Struct, frozen=True):
    """What somebody must settle for one subscription: credits that are left over, and invoices of terms that
    no longer begin since it was cancelled, which are to be voided."""

    subscription: str
    credits: list[UnsettledCredit]
    invoices_after_end: list[Invoice]


def list_unsettled(
    connection: Connection, after: str = "", *, credits_only: bool = False
) -> Iterator[Unsettled]:
    """Each subscription after `after` that has something to settle, in the order of their ids, also those
    that were never started but have credits. With `credits_only` another system issues the invoices."""
    open_credits = list_open_credits(connection)
    with_credit = {one.subscription for one in open_credits}
    every_id = sorted(id for id in _find_candidates(connection, open_credits, credits_only) if id > after)
    for start in range(0, len(every_id), MAX_IN_QUERY):
        some_ids = every_id[start : start + MAX_IN_QUERY]
        declared = read_subscriptions(connection, some_ids)
        ledgers = read_ledgers(connection, [id for id in some_ids if id in with_credit])
        ended = _find_ended(connection, declared, credits_only)
        priced = {id: one for id, one in declared.items() if (one.changes if credits_only else id in ended)}
        changes = read_changes_of_all(connection, priced)
        after_end = list_invoices_after_end(connection, declared)
        for id in some_ids:
            credits = _unsettled_credits(
                declared.get(id), ledgers[id], id in ended, changes.get(id, []), credits_only
            )
            if credits or after_end[id]:
                yield Unsettled(id, credits, after_end[id])


def _find_candidates(
    connection: Connection, credits: Sequence[Row[str, str, str, bool]], credits_only: bool
) -> set[str]:
    """The subscriptions that may have something to settle. The others run on, and their next invoice can
    deduct all their open `credits`."""
    ids = {*connection.scalars(select_with_event(SubscriptionCancelled))}
    ids.update(connection.scalars(select(HELD_CREDITS.c.subscription)))
    if credits_only:
        changed = invoices.c.subscription.in_(select_with_event(SubscriptionChanged))
        ids.update(connection.scalars(select(invoices.c.subscription).where(changed).distinct()))
    pages = read_subscription_pages(connection, list({one.subscription for one in credits} - ids))
    payers = {id: one.payer for page in pages for id, one in page.items()}
    ids.update(
        id
        for id, account, currency, is_doubtful in credits
        if is_doubtful or payers.get(id) != (account, currency)
    )
    return ids


def _find_ended(connection: Connection, some: Mapping[str, Subscription], credits_only: bool) -> set[str]:
    """Those of a page of subscriptions that get no invoice for a further term."""
    ending = {id: one for id, one in some.items() if one.ends_on is not None}
    if not ending:
        return set()
    ended = {id for id, terms in read_uninvoiced_terms(connection, ending).items() if not next(terms, None)}
    # For terms that wait after an import an invoice may still come, and deduct the credits.
    holds = {} if credits_only else read_holds(connection, ended)
    return ended - {id for id, hold in holds.items() if hold.waiting_terms(some[id])}


def find_fully_invoiced(connection: Connection, some: Mapping[str, Subscription]) -> set[str]:
    """Those of a page of subscriptions that get no further invoice from here, not even a final one."""
    ended = _find_ended(connection, some, credits_only=False)
    changes = read_changes_of_all(connection, {id: some[id] for id in ended})
    return {id for id in ended if not any(one.is_rise for one in changes.get(id, []))}


def read_unsettled(connection: Connection, subscription: Subscription) -> list[UnsettledCredit]:
    """The credits of one subscription that no coming invoice settles."""
    ledger = read_entries(connection, subscription.id)
    ended = bool(_find_ended(connection, {subscription.id: subscription}, credits_only=False))
    changes = read_price_changes(connection, subscription, ledger) if ended else []
    return _unsettled_credits(subscription, ledger, ended, changes)


def _unsettled_credits(
    subscription: Subscription | None,
    ledger: list[LedgerEntry],
    ended: bool,
    changes: list[PriceChange],
    credits_only: bool = False,
) -> list[UnsettledCredit]:
    balances = compute_balances(ledger)
    if subscription is None:
        return find_unsettled(balances, account=None, currency=None, ended=False)
    prices = []
    if credits_only:
        # The other system knows nothing of terms that were invoiced here, and no invoice follows from here.
        prices = [as_price_change(_price_credit(subscription, one)) for one in changes]
    elif ended:
        # A refund after a lower price is like credit that is left over; one that was paid before its invoice
        # was voided is to be taken back. After a higher price a final invoice comes, which deducts credits.
        balances += [_price_credit(subscription, one) for one in changes if not one.is_rise]
        ended = not any(one.is_rise for one in changes)
    started = subscription.started
    return find_unsettled(balances, account=started.account, currency=started.currency, ended=ended) + prices


def _price_credit(subscription: Subscription, change: PriceChange) -> CreditBalance:
    """An open price change in the form of a credit, so that a refund (above zero) can be paid out when no
    invoice follows."""
    started = subscription.started
    return CreditBalance(
        account=started.account,
        subscription=subscription.id,
        credit=f"{subscription.id}/{PRICE}/{change.term_start}",
        cause=PRICE,
        period=change.term_start.isoformat(),
        currency=started.currency,
        granted=Amount(-change.amount),
        revisions=(1,),
        last_total=Amount(-change.amount),
    )


def settle_credit(
    engine: Engine,
    subscription: str,
    credit: str,
    amount: Amount,
    key: str,
    reason: str,
    clock: Clock,
    *,
    document: str | None = None,
) -> bool:
    """Records that a credit was settled by hand: `amount` was paid out (above zero) or is waived (below).

    `document` is the number of another billing system's invoice or credit note that deducted the amount or,
    below zero, that no longer counts. A refund after a lower price can be settled like a credit, and a rise
    like one below zero, which `document` then has charged. What was written off can be settled all the same.
    Returns False where the same was settled before.
    Raises NotFound for an unknown credit, Conflict where the key was used for something else or the
    document's deduction is booked under another key, and InvalidRequest for more than is open, or than a
    document can have deducted.
    """
    with write_transaction(engine) as connection:
        lock_name(connection, subscription)
        c = ledger_entries.c
        earlier = connection.execute(
            select(c.credit, c.amount).where(c.subscription == subscription, c.settlement_key == key)
        ).one_or_none()
        if earlier is not None:
            if (earlier.credit, earlier.amount) != (credit, -amount):
                raise Conflict(
                    f"settlement {key!r} was already used for a different request; choose a new ID"
                )
            return False
        ledger = read_entries(connection, subscription)
        of_document = [
            one for one in ledger if (one.cause, one.credit, one.document) == (PRICE, credit, document)
        ]
        if document is not None and amount and amount == sum(one.amount for one in of_document):
            # The document was voided. What it settled is open again, even if nothing is open now.
            voided = {"settlement_key": key, "note": reason, "document": document}
            record_use(connection, clock(), document, of_document[0], -amount, kind="settlement", **voided)
            return True
        balances = compute_balances(ledger)
        if (declared := find_subscription(connection, subscription)) is not None:
            changes = read_price_changes(connection, declared, ledger)
            balances += [_price_credit(declared, one) for one in changes]
        balance = next((one for one in balances if one.credit == credit), None)
        if balance is None:
            raise NotFound(f"no credit {credit} of {subscription}; see `garant credit list`")
        # Another system may have deducted it just before it needed a claim again.
        if balance.is_unclaimed and not (document is not None and balance.was_automatic):
            raise InvalidRequest(
                f"{credit} is not claimed; first record the claim with `garant credit claim`"
            )
        left = balance.open + balance.written_off
        if document is None and _is_on_lost_invoice(connection, balance, amount, key):
            return False
        if document is not None and balance.cause != PRICE:
            if _is_deducted(connection, balance, amount, key, document):
                _close_transfer(connection, key, document, clock())
                return False
            _check_deducted(amount, balance, ledger, document)
        elif amount == 0 or amount * left < 0 or abs(amount) > abs(left):
            state = "open or written off" if balance.written_off else "open"
            raise InvalidRequest(
                f"{format_amount(left)} is {state} on {credit}; settle that or less, with the same sign"
            )
        now = clock()
        record_use(
            connection,
            now,
            document or key,
            balance,
            -amount,
            kind="settlement",
            settlement_key=key,
            note=reason,
            document=document,
        )
        if any(one.written_off for one in balances):
            reverse_write_offs(connection, subscription, now)
        if document is not None:
            _close_transfer(connection, key, document, now)
        return True


def _is_on_lost_invoice(connection: Connection, balance: CreditBalance, amount: Amount, key: str) -> bool:
    """Whether a restore has booked the line of an invoice that `key` names, like "2026-000123/1". With
    release 0.1.0 a person had to settle those."""
    c = ledger_entries.c
    same = c.subscription == balance.subscription, c.credit == balance.credit, c.amount == -amount
    restored = c.document == key.partition("/")[0], c.settlement_key.startswith(RESTORED)
    return connection.execute(select(c.sequence).where(*same, *restored)).first() is not None


def _is_deducted(
    connection: Connection, balance: CreditBalance, amount: Amount, key: str, document: str
) -> bool:
    """Whether the ledger has this deduction by `document` already, from somebody who did not know its `key`.
    Raises Conflict where the caller has chosen a second key for it.

    A document may well deduct the same amount twice under two references, which are two lines.
    """
    c = ledger_entries.c
    of_document = c.subscription == balance.subscription, c.credit == balance.credit, c.document == document
    earlier = connection.execute(select(c.settlement_key, c.amount).where(*of_document)).all()
    same = [row.settlement_key for row in earlier if row.amount == -amount]
    if amount <= 0 or not same or -sum(row.amount for row in earlier) < amount:
        return False
    transfer = credit_transfers.c
    of_credit = transfer.subscription == balance.subscription, transfer.credit == balance.credit
    references = set(connection.execute(select(transfer.reference).where(*of_credit)).scalars())
    if key in references:
        return not references.issuperset(same)
    if same[-1] == document or same[-1].startswith(RESTORED):  # all that a restore knew of its key
        return True
    raise Conflict(
        f"{document} has deducted {format_amount(amount)} of {balance.credit} already, as settlement "
        f"{same[-1]!r}; nothing was settled again. If it deducts more than is booked, settle what is booked "
        "below zero, then all that it deducts"
    )


def _check_deducted(amount: Amount, balance: CreditBalance, ledger: list[LedgerEntry], document: str) -> None:
    """Raises InvalidRequest for an amount that `document` cannot have deducted. It may be more than is open
    now, because the credit may have been lowered since, but not more than was open at any time since the
    customer last got something of it. Below zero it is at most what the document deducted."""
    entries = [one for one in ledger if one.credit == balance.credit]
    deducted = -sum(one.amount for one in entries if one.document == document)
    highest = max((one.total or 0 for one in entries), default=0)
    if amount == 0 or amount > highest:
        raise InvalidRequest(f"{balance.credit} was never worth {format_amount(amount)}")
    if -amount > deducted:
        raise InvalidRequest(f"{document} has deducted {format_amount(deducted)} of {balance.credit}")
    if amount > max(_most_open(entries), 0):
        raise InvalidRequest(
            f"{format_amount(balance.open)} is open on {balance.credit}, so {document} cannot deduct "
            f"{format_amount(amount)}; `garant credit list {balance.subscription}` shows what is settled"
        )


def _most_open(entries: list[LedgerEntry]) -> int:
    """The most that was open of a credit since the customer last got something of it. An offset or a
    write-off gives the customer nothing, and may come after the other system has written its line."""
    open_amount = most = 0
    for entry in (one for one in entries if one.kind != "write-off"):
        open_amount += entry.amount
        is_paid = entry.kind != "credit" and entry.amount < 0 and entry.note != OFFSET_NOTE
        most = open_amount if is_paid else max(most, open_amount)
    return most


def _close_transfer(connection: Connection, reference: str, document: str, now: Instant) -> None:
    """Notes that another billing system has done what it was to do under `reference`."""
    c = credit_transfers.c
    connection.execute(
        update(credit_transfers)
        .where(c.reference == reference, c.next_attempt_at.is_not(None))
        .values(document=document, next_attempt_at=None, problem=None, changed_at=now)
    )
