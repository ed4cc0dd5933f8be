"""Decides which invoices are due.

A term's invoice is issued when the months before the term are closed and their credits are booked. Until then
it is a draft. Where that takes longer than `issue_after_hours` after the term began, it is issued without
them. More than two terms of a subscription at once need approval, because then a clock is wrong, or another
system invoiced the customer before. A final invoice waits for the subscription's last month, and for the days
in which it can be waived. Terms that began before their subscription was imported are left out until a
person has decided on them (see `waiting_terms.py`). Every invoice waits for a quiet period, too.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from datetime import date
from heapq import nsmallest
from itertools import takewhile

from msgspec import Struct, structs
from sqlalchemy import Connection, bindparam, func, or_, select, union

from garant.time import HOUR, Instant
from services.billing.credits.quiet_period import QuietPeriod, find_quiet_periods
from services.billing.customers.parties import InvoiceBlocked, InvoicingRules
from services.billing.customers.store import find_parties
from services.billing.invoices.final_invoices import (
    CHANGED_AND_CANCELLED,
    IS_FINAL,
    FinalInvoice,
    find_final_invoice,
    read_candidates,
)
from services.billing.invoices.import_holds import ImportHold, read_holds
from services.billing.invoices.price_settlement import read_changes_of_all
from services.billing.invoices.store import REPLACED_BY
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.awaited_months import find_awaited_months, waits_for_its_end
from services.billing.subscriptions.state import Subscription, Term
from services.billing.subscriptions.store import (
    find_held_subscriptions,
    list_subscription_ids,
    read_subscription_pages,
)
from services.billing.tables import (
    MAX_IN_QUERY,
    Among,
    import_holds,
    invoice_starts,
    invoices,
    subscriptions,
    voids,
)
from shared.calendar import day_start, local_date, next_month

MAX_TERMS_AT_ONCE = 2
HELD = "it was restored from Kafka: say from when it is invoiced, with `garant subscription invoice-from`"
"""Why a subscription in `find_held_subscriptions` gets no invoice."""

_cancelled_terms = (
    select(invoices.c.subscription, invoices.c.term_start)
    .select_from(invoices)
    .join(voids)
    .where(voids.c.after_end, REPLACED_BY.is_(None))
)
"""The terms whose last invoice was voided because the subscription was to end before them. Where it runs on
after all, they are invoiced again."""
_TERM_QUERIES = (
    select(invoices.c.subscription, func.max(invoices.c.term_start))
    .where(~IS_FINAL)
    .group_by(invoices.c.subscription),
    select(invoice_starts.c.subscription, invoice_starts.c.invoice_from).order_by(invoice_starts.c.sequence),
    _cancelled_terms,
)
"""For each subscription its last invoiced term, from when it is invoiced, and its cancelled terms."""
_TERM_QUERIES_AMONG = tuple(
    one.where(one.selected_columns.subscription.in_(bindparam("ids", expanding=True)))
    for one in _TERM_QUERIES
)

_Pages = Iterable[Mapping[str, Subscription]]
_Uninvoiced = tuple[Subscription, list[Term], FinalInvoice | None]


class PendingInvoice(Struct, frozen=True):
    """The invoice of a term that has begun and is not invoiced yet, or the `final` invoice of a subscription.

    `uninvoiced_terms` is how many such terms the subscription has. `waits_for_month` is the first date of the
    month that is not closed yet, if any, and `issue_at` is when the invoice is issued without it.
    `blocked_by` says what somebody must complete first, such as the customer's address.
    """

    subscription: Subscription
    term: Term
    uninvoiced_terms: int
    waits_for_month: date | None
    issue_at: Instant
    blocked_by: str | None = None
    final: FinalInvoice | None = None
    not_before: Instant | None = None
    """Until when a final invoice waits in any case."""
    released_terms: int = 0
    """How many of the `uninvoiced_terms` a person has released after an import."""
    quiet_period: QuietPeriod | None = None

    @property
    def quiet_until(self) -> Instant | None:
        """Until when it waits for further changes. They do not make a term's invoice late; one that was late
        before they began waits for all of them, so that it can deduct their credits."""
        if (quiet := self.quiet_period) is None:
            return None
        is_limited = self.final is None and quiet.began_at <= self.issue_at
        return min(quiet.ends_at, self.issue_at) if is_limited else quiet.ends_at

    @property
    def place(self) -> str:
        """Its place in the list of pending invoices."""
        return _place(self.subscription, self.term)

    @property
    def needs_approval(self) -> bool:
        """Whether somebody must approve it: too many terms are due at once, or it would bring back a final
        invoice that somebody has voided."""
        is_too_many = self.uninvoiced_terms - self.released_terms > MAX_TERMS_AT_ONCE
        return is_too_many or (self.final is not None and self.final.was_voided)

    def is_due(self, now: Instant) -> bool:
        """Whether the invoice is to be issued now."""
        if any(one is not None and now < one for one in (self.not_before, self.quiet_until)):
            return False
        is_ready = self.waits_for_month is None or now >= self.issue_at
        return is_ready and not self.needs_approval and self.blocked_by is None


def list_pending_invoices(
    connection: Connection,
    rules: InvoicingRules,
    now: Instant,
    through: date | None = None,
    account: str | None = None,
    after: str = "",
    limit: int | None = None,
    *,
    only_final: bool = False,
    among: Sequence[str] | None = None,
) -> list[PendingInvoice]:
    """The next invoice of each subscription that has a term which begins by `through` (by default today) and
    is not invoiced, or that ends by then and gets a final invoice; only those of `account`, if given. Returns
    the first `limit` after the place `after`; those whose terms begin first come first. A caller that knows
    the subscriptions gives them as `among`, and saves the search."""
    if rules.credits_only:
        return []
    today = local_date(now, rules.zone)
    if among is not None:
        pages: _Pages = read_subscription_pages(connection, among)
    elif only_final:
        pages = [read_candidates(connection, account)]
    else:
        pages = _read_maybe_uninvoiced(connection, through or today, account)
    found = _find_pending(connection, rules, through or today, pages, only_final)
    later = (one for one in found if _place_of(one) > after)
    chosen = sorted(later, key=_place_of) if limit is None else nsmallest(limit, later, key=_place_of)
    if not chosen:
        return []
    held = find_held_subscriptions(connection)
    return [
        invoice
        for start in range(0, len(chosen), MAX_IN_QUERY)
        for invoice in _describe_pending(connection, rules, now, chosen[start : start + MAX_IN_QUERY], held)
    ]


def scan_pending_invoices(
    connection: Connection,
    rules: InvoicingRules,
    now: Instant,
    through: date | None = None,
    among: Among = None,
) -> Iterator[PendingInvoice]:
    """All of `list_pending_invoices`, in no particular order, with only a page of them in memory."""
    if rules.credits_only:
        return
    today, held = local_date(now, rules.zone), find_held_subscriptions(connection)
    for page in _read_maybe_uninvoiced(connection, through or today, None, among):
        if found := list(_find_pending(connection, rules, through or today, [page])):
            yield from _describe_pending(connection, rules, now, found, held)


def find_pending_places(
    connection: Connection, rules: InvoicingRules, today: date, among: Among = None
) -> dict[str, str]:
    """The `PendingInvoice.place` of each subscription that has one. Who they are does not depend on the time
    of day, on closed months, the seller or the customers' details."""
    if rules.credits_only:
        return {}
    pages = _read_maybe_uninvoiced(connection, today, None, among)
    return {one[0].id: _place_of(one) for one in _find_pending(connection, rules, today, pages)}


def _find_pending(
    connection: Connection, rules: InvoicingRules, through: date, pages: _Pages, only_final: bool = False
) -> Iterator[_Uninvoiced]:
    for page in pages:
        ended = {}
        for subscription, terms in _list_terms(connection, through, [page]):
            if terms and not only_final:
                yield subscription, terms, None
            elif not terms and subscription.changes:
                ended[subscription.id] = subscription
        for id, changes in read_changes_of_all(connection, ended).items():
            if any(one.is_rise for one in changes) and (
                final := find_final_invoice(connection, ended[id], rules)
            ):
                yield ended[id], [final.term], final


def _describe_pending(
    connection: Connection,
    rules: InvoicingRules,
    now: Instant,
    uninvoiced: Sequence[_Uninvoiced],
    held: Collection[str],
) -> Iterator[PendingInvoice]:
    today, ids = local_date(now, rules.zone), [one.id for one, _, _ in uninvoiced]
    awaited = find_awaited_months(connection, [(one, terms[0]) for one, terms, _ in uninvoiced])
    parties = find_parties(connection, rules, {one.payer for one, _, _ in uninvoiced}, today)
    holds, quiet = read_holds(connection, ids), find_quiet_periods(connection, ids, rules.quiet_minutes, now)
    for subscription, terms, final in uninvoiced:
        problem = InvoiceBlocked(HELD) if subscription.id in held else parties.get(subscription.payer)
        hold = holds.get(subscription.id)
        invoice = PendingInvoice(
            subscription,
            terms[0],
            sum(start <= today and start < end for start, end in terms),
            waits_for_month=awaited.get(subscription.id),
            issue_at=_stop_waiting_at(terms[0][0], rules),
            blocked_by=str(problem) if isinstance(problem, InvoiceBlocked) else None,
            released_terms=sum(hold.is_released(term) for term in terms) if hold else 0,
            quiet_period=quiet.get(subscription.id),
        )
        yield invoice if final is None else _as_final(invoice, final, rules)


def _stop_waiting_at(day: date, rules: InvoicingRules) -> Instant:
    return Instant(day_start(day, rules.zone) + rules.issue_after_hours * HOUR)


def _as_final(invoice: PendingInvoice, final: FinalInvoice, rules: InvoicingRules) -> PendingInvoice:
    not_before, month = day_start(final.not_before, rules.zone), invoice.waits_for_month
    return structs.replace(
        invoice,
        issue_at=not_before if month is None else max(not_before, _stop_waiting_at(next_month(month), rules)),
        blocked_by=final.blocked_by or invoice.blocked_by,
        final=final,
        not_before=not_before,
    )


def _place(subscription: Subscription, term: Term) -> str:
    return f"{term[0]}/{subscription.id}"


def _place_of(uninvoiced: _Uninvoiced) -> str:
    subscription, terms, _ = uninvoiced
    return _place(subscription, terms[0])


def list_uninvoiced_terms(
    connection: Connection, through: date, account: str | None = None
) -> Iterator[tuple[Subscription, list[Term]]]:
    """Each subscription (of `account`, if given) that has terms which begin by `through` and are not
    invoiced, with these terms, oldest first."""
    pages = _read_maybe_uninvoiced(connection, through, account)
    return ((one, terms) for one, terms in _list_terms(connection, through, pages) if terms)


def _read_maybe_uninvoiced(
    connection: Connection, through: date, account: str | None, among: Among = None
) -> _Pages:
    """The subscriptions `among` some, or of `account`, or else all but those that certainly have nothing to
    invoice by `through`. Whatever makes `_uninvoiced_terms` yield a term before the last invoiced one must be
    here."""
    if among is not None:
        return read_subscription_pages(connection, among)
    if account is not None:
        return read_subscription_pages(connection, list_subscription_ids(connection, account=account))
    c, hold, start = invoices.c, import_holds.c, invoice_starts.c
    invoiced_beyond = select(c.subscription).where(c.term_end > through, ~IS_FINAL)
    is_released = select(start.sequence).where(
        start.subscription == hold.subscription,
        or_(start.invoice_from.is_(None), start.invoice_from <= hold.imported_on),
    )
    has_caught_up = select(c.number).where(
        c.subscription == hold.subscription, c.term_start <= hold.imported_on, c.term_end > hold.imported_on
    )
    queries = (
        select(subscriptions.c.subscription).except_(invoiced_beyond),
        select(c.subscription).where(c.number.in_(select(voids.c.number).where(voids.c.after_end))),
        select(hold.subscription).where(is_released.exists(), ~has_caught_up.exists()),
        CHANGED_AND_CANCELLED,
    )
    ids = union(*(select(one.subquery()) for one in queries)).order_by("subscription")
    return read_subscription_pages(connection, connection.scalars(ids).all())


def _list_terms(
    connection: Connection, through: date, pages: _Pages
) -> Iterator[tuple[Subscription, list[Term]]]:
    """Like `list_uninvoiced_terms`, and with no terms each subscription that ends by `through` and is
    invoiced to its end."""
    for chosen in pages:
        for id, terms in read_uninvoiced_terms(connection, chosen).items():
            subscription = chosen[id]
            begun = list(takewhile(lambda term: term[0] <= through, terms))
            if begun or (subscription.ends_on is not None and subscription.ends_on <= through):
                yield subscription, begun


def read_uninvoiced_terms(
    connection: Connection, chosen: Mapping[str, Subscription]
) -> dict[str, Iterator[Term]]:
    """The terms of each subscription that are to be invoiced, oldest first; endless where it has no end."""
    ids = list(chosen) if len(chosen) <= MAX_IN_QUERY else None
    last_invoiced, invoice_from, cancelled_terms = (
        connection.execute(one, {"ids": ids}).all()
        for one in (_TERM_QUERIES if ids is None else _TERM_QUERIES_AMONG)
    )
    last, first = dict(last_invoiced), dict(invoice_from)
    cancelled = defaultdict[str, set[date]](set)
    for id, term_start in cancelled_terms:
        cancelled[id].add(term_start)
    holds = read_holds(connection, ids)
    return {
        id: _uninvoiced_terms(subscription, last.get(id), first.get(id), cancelled[id], holds.get(id))
        for id, subscription in chosen.items()
    }


def next_term(connection: Connection, subscription: Subscription) -> Term | None:
    """The oldest term that is not invoiced; None where the subscription ends before it."""
    return next(read_uninvoiced_terms(connection, {subscription.id: subscription})[subscription.id], None)


def _uninvoiced_terms(
    subscription: Subscription,
    last_invoiced: date | None,
    invoice_from: date | None,
    cancelled: Collection[date],
    hold: ImportHold | None,
) -> Iterator[Term]:
    for term in subscription.terms():
        last = last_invoiced
        if hold is not None and hold.covers(term):
            if hold.is_waiting:
                continue
            last = hold.last_invoiced  # later terms may have been invoiced while this one waited
        is_open = last is None or term[0] > last or term[0] in cancelled
        if is_open and (invoice_from is None or term[0] >= invoice_from):
            yield term


def is_last_month_closed(connection: Connection, subscription: Subscription, today: date = date.max) -> bool:
    """Whether every month of a subscription that has an end is closed and its credits are booked. Where its
    last month has no promise of uptime, it must have ended by `today`."""
    return bool(list_fully_closed(connection, [subscription], today))


def list_fully_closed(
    connection: Connection, some: Collection[Subscription], today: date = date.max
) -> list[Subscription]:
    """Those of a page of subscriptions for which `is_last_month_closed`."""
    ended = [(one, (one.ends_on, one.ends_on)) for one in some if one.ends_on]
    awaited, versions = find_awaited_months(connection, ended), accepted_terms(connection)
    return [one for one, _ in ended if one.id not in awaited and not waits_for_its_end(one, today, versions)]
