"""Decides which invoices are due.

- The invoice for a billing period is a draft until the months before the period are closed and their credits
  are booked. If that has not happened `issue_after_hours` after the period began, the invoice is issued
  without those credits.
- If more than two billing periods of a subscription are due at once, staff must approve the invoices. Such a
  backlog suggests that a clock is wrong, or that another system has invoiced the customer already.
- A final invoice waits until the days in which staff can waive it are over. It also waits for the
  subscription's last month to close, but at most `issue_after_hours` after the end of that month.
- Billing periods that began before their subscription was imported are not invoiced until staff have decided
  on them (see `waiting_terms.py`).
- Every invoice also waits for the subscription's quiet period (see `credits/quiet_period.py`).
- A successor's first invoice waits for its predecessor's invoices, last whole month and quiet period.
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
    read_subscriptions,
    read_successors,
)
from services.billing.tables import Among, import_holds, invoice_starts, invoices, subscriptions, voids
from shared.calendar import day_start, local_date, next_month
from shared.database.long_lists import MAX_IN_QUERY

MAX_TERMS_AT_ONCE = 2
HELD = "a restore may have lost its invoices; set a date with `garant subscription invoice-from`"
"""The message for staff when a subscription's invoicing is suspended after a restore."""

_cancelled_terms = (
    select(invoices.c.subscription, invoices.c.term_start)
    .select_from(invoices)
    .join(voids)
    .where(voids.c.after_end, REPLACED_BY.is_(None))
)
"""The query for billing periods whose last invoice was voided because the subscription was cancelled before
they began. If the subscription continues after all, these periods are invoiced again."""
_TERM_QUERIES = (
    select(invoices.c.subscription, func.max(invoices.c.term_start))
    .where(~IS_FINAL)
    .group_by(invoices.c.subscription),
    select(invoice_starts.c.subscription, invoice_starts.c.invoice_from).order_by(invoice_starts.c.sequence),
    _cancelled_terms,
)
"""Three queries that return, for each subscription: the start of its last invoiced billing period, the date
from which Garant invoices it, and its billing periods in `_cancelled_terms`."""
_TERM_QUERIES_AMONG = tuple(
    one.where(one.selected_columns.subscription.in_(bindparam("ids", expanding=True)))
    for one in _TERM_QUERIES
)

_Pages = Iterable[Mapping[str, Subscription]]
_Uninvoiced = tuple[Subscription, list[Term], FinalInvoice | None]


class PendingInvoice(Struct, frozen=True):
    """A subscription's next invoice, which is not issued yet. It is either for a billing period, or it is the
    subscription's `final` invoice.

    `uninvoiced_terms` is the number of the subscription's billing periods that have begun and have no
    invoice. `waits_for_month` is the first date of a month that must be closed first, if any. At `issue_at`
    the invoice stops waiting for that month. `blocked_by` describes what staff must complete first, such as
    the customer's address, and `blocked_code` is its `InvoiceBlocked.code`.
    """

    subscription: Subscription
    term: Term
    uninvoiced_terms: int
    waits_for_month: date | None
    issue_at: Instant
    blocked_by: str | None = None
    final: FinalInvoice | None = None
    not_before: Instant | None = None
    """The earliest time at which a final invoice is issued automatically. None for a regular invoice."""
    released_terms: int = 0
    """How many of the uninvoiced billing periods staff have already approved for invoicing after an
    import."""
    quiet_period: QuietPeriod | None = None
    blocked_code: str | None = None
    waits_for_predecessor: bool = False

    @property
    def quiet_until(self) -> Instant | None:
        """Until when the quiet period after a recent change delays the invoice. None if there is no quiet
        period.

        A regular invoice is normally not delayed beyond `issue_at`. But if the quiet period began after
        `issue_at`, the invoice is late anyway. It then waits for the whole period, so that it can deduct the
        changed credits. A final invoice always waits for the whole quiet period.
        """
        if (quiet := self.quiet_period) is None:
            return None
        is_limited = self.final is None and quiet.began_at <= self.issue_at
        return min(quiet.ends_at, self.issue_at) if is_limited else quiet.ends_at

    @property
    def place(self) -> str:
        """The invoice's sort key and paging cursor in the list of pending invoices, like "2026-11-01/S-1"."""
        return _place(self.subscription, self.term)

    @property
    def needs_approval(self) -> bool:
        """Whether staff must approve the invoice: either too many billing periods are due at once, or it is a
        final invoice and staff have voided an earlier final invoice."""
        is_too_many = self.uninvoiced_terms - self.released_terms > MAX_TERMS_AT_ONCE
        return is_too_many or (self.final is not None and self.final.was_voided)

    def is_due(self, now: Instant) -> bool:
        if any(one is not None and now < one for one in (self.not_before, self.quiet_until)):
            return False
        is_ready = self.waits_for_month is None or now >= self.issue_at
        return is_ready and not (self.needs_approval or self.waits_for_predecessor or self.blocked_by)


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
    """Returns the next invoice of each subscription that is to be invoiced by the date `through` (by default
    today). That includes the final invoices of subscriptions that end by that date.

    The earliest billing periods come first. The result has up to `limit` invoices, and starts after the
    cursor `after` (see `PendingInvoice.place`). `account` restricts it to one account. A caller that already
    has the subscriptions' ids can pass them as `among`, which saves the search.
    """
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
    """Yields the same invoices as `list_pending_invoices`, in no particular order. Only one batch of them is
    in memory at a time."""
    if rules.credits_only:
        return
    today, held = local_date(now, rules.zone), find_held_subscriptions(connection)
    for page in _read_maybe_uninvoiced(connection, through or today, None, among):
        if found := list(_find_pending(connection, rules, through or today, [page])):
            yield from _describe_pending(connection, rules, now, found, held)


def find_pending_places(
    connection: Connection, rules: InvoicingRules, today: date, among: Among = None
) -> dict[str, str]:
    """Returns the `PendingInvoice.place` of each subscription that has a pending invoice, by subscription id.
    The result does not depend on the time of day, on closed months, or on the details of the seller and the
    customers."""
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
            elif not terms and subscription.may_be_repriced:
                ended[subscription.id] = subscription
        for id, changes in read_changes_of_all(connection, ended).items():
            has_rise = any(one.is_rise for one in changes) and not is_continued(connection, ended[id])
            if has_rise and (final := find_final_invoice(connection, ended[id], rules)):
                yield ended[id], [final.term], final


def _describe_pending(
    connection: Connection,
    rules: InvoicingRules,
    now: Instant,
    uninvoiced: Sequence[_Uninvoiced],
    held: Collection[str],
) -> Iterator[PendingInvoice]:
    before = _read_predecessors(connection, [(one, terms[0]) for one, terms, _ in uninvoiced])
    awaited = find_awaited_months(connection, [(one, terms[0]) for one, terms, _ in uninvoiced])
    last_months = (
        find_awaited_months(
            connection, [(before[one.id], terms[0]) for one, terms, _ in uninvoiced if one.id in before]
        )
        if before
        else {}
    )
    today, ids = local_date(now, rules.zone), [one.id for one, _, _ in uninvoiced]
    ids += [one.id for one in before.values()]
    parties = find_parties(connection, rules, {one.payer for one, _, _ in uninvoiced}, today)
    holds, quiet = read_holds(connection, ids), find_quiet_periods(connection, ids, rules.quiet_minutes, now)
    restored = InvoiceBlocked(HELD, code="restored")
    for subscription, terms, final in uninvoiced:
        problem = restored if subscription.id in held else parties[subscription.payer]
        hold, earlier = holds.get(subscription.id), before.get(subscription.id)
        invoice = PendingInvoice(
            subscription,
            terms[0],
            sum(start <= today and start < end for start, end in terms),
            waits_for_month=last_months.get(earlier.id) if earlier else awaited.get(subscription.id),
            issue_at=_stop_waiting_at(terms[0][0], rules),
            blocked_by=str(problem) if isinstance(problem, InvoiceBlocked) else None,
            blocked_code=problem.code if isinstance(problem, InvoiceBlocked) else None,
            released_terms=sum(hold.is_released(term) for term in terms) if hold else 0,
            quiet_period=quiet.get(subscription.id) or (quiet.get(earlier.id) if earlier else None),
            waits_for_predecessor=earlier is not None and next_term(connection, earlier) is not None,
        )
        yield invoice if final is None else _as_final(invoice, final, rules)


def _read_predecessors(
    connection: Connection, invoices: Sequence[tuple[Subscription, Term]]
) -> dict[str, Subscription]:
    """Returns the predecessor of each successor whose first billing period is among `invoices`, by the
    successor's id."""
    first = {
        one.started.predecessor: one
        for one, (start, end) in invoices
        if one.started.predecessor and one.started.starts_on == start < end
    }
    found = read_subscriptions(connection, list(first)) if first else {}
    return {first[id].id: one for id, one in found.items() if one.is_continued_by(first[id])}


def _stop_waiting_at(day: date, rules: InvoicingRules) -> Instant:
    return Instant(day_start(day, rules.zone) + rules.issue_after_hours * HOUR)


def _as_final(invoice: PendingInvoice, final: FinalInvoice, rules: InvoicingRules) -> PendingInvoice:
    not_before, month = day_start(final.not_before, rules.zone), invoice.waits_for_month
    return structs.replace(
        invoice,
        issue_at=not_before if month is None else max(not_before, _stop_waiting_at(next_month(month), rules)),
        blocked_by=final.blocked_by or invoice.blocked_by,
        blocked_code="other" if final.blocked_by else invoice.blocked_code,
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
    """Yields each subscription (of `account`, if given) together with its uninvoiced billing periods that
    begin on or before `through`, oldest first. Subscriptions without such periods are left out."""
    pages = _read_maybe_uninvoiced(connection, through, account)
    return ((one, terms) for one, terms in _list_terms(connection, through, pages) if terms)


def _read_maybe_uninvoiced(
    connection: Connection, through: date, account: str | None, among: Among = None
) -> _Pages:
    """Returns, in batches, the subscriptions that may need an invoice by `through`. With `among` or
    `account`, it returns those subscriptions without further filtering.

    The SQL filter must never miss a subscription. In some cases, `_uninvoiced_terms` yields a billing period
    from before the last invoiced period. Each such case needs its own query here, so add one for a new case.
    """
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
    """Yields each subscription with its uninvoiced billing periods that begin on or before `through`. A
    subscription that ends by `through` and is fully invoiced is yielded with an empty list, because it may
    still need a final invoice."""
    for chosen in pages:
        for id, terms in read_uninvoiced_terms(connection, chosen).items():
            subscription = chosen[id]
            begun = list(takewhile(lambda term: term[0] <= through, terms))
            if begun or (subscription.ends_on is not None and subscription.ends_on <= through):
                yield subscription, begun


def read_uninvoiced_terms(
    connection: Connection, chosen: Mapping[str, Subscription]
) -> dict[str, Iterator[Term]]:
    """Returns an iterator over each subscription's uninvoiced billing periods, oldest first. The iterator is
    infinite if the subscription has no end date."""
    ids = list(chosen) if len(chosen) <= MAX_IN_QUERY else None
    last_invoiced, invoice_from, cancelled_terms = (
        connection.execute(one, {"ids": ids}).all()
        for one in (_TERM_QUERIES if ids is None else _TERM_QUERIES_AMONG)
    )
    # A restore's hold has no date, and must not make us forget what another system has invoiced.
    last, first = dict(last_invoiced), {id: day for id, day in invoice_from if day is not None}
    cancelled = defaultdict[str, set[date]](set)
    for id, term_start in cancelled_terms:
        cancelled[id].add(term_start)
    holds = read_holds(connection, ids)
    return {
        id: _uninvoiced_terms(subscription, last.get(id), first.get(id), cancelled[id], holds.get(id))
        for id, subscription in chosen.items()
    }


def next_term(connection: Connection, subscription: Subscription) -> Term | None:
    """Returns the subscription's oldest billing period that is still to be invoiced, or None if no period is
    left to invoice before the subscription ends."""
    return next(read_uninvoiced_terms(connection, {subscription.id: subscription})[subscription.id], None)


def is_continued(connection: Connection, subscription: Subscription) -> bool:
    """Whether a successor has a billing period left to invoice, whose invoice settles `subscription` too."""
    return any(next_term(connection, one) for one in read_successors(connection, subscription))


def find_next_invoice(
    connection: Connection, subscription: Subscription, rules: InvoicingRules
) -> Term | None:
    """Returns the billing period of the subscription's next invoice, which is empty for a final invoice.
    Returns None if Garant has no invoice left to issue."""
    if rules.credits_only:
        return None
    if (term := next_term(connection, subscription)) or is_continued(connection, subscription):
        return term
    final = find_final_invoice(connection, subscription, rules)
    return final.term if final else None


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
            last = hold.last_invoiced  # later periods may have been invoiced while this one waited
        is_open = last is None or term[0] > last or term[0] in cancelled
        if is_open and (invoice_from is None or term[0] >= invoice_from):
            yield term


def is_last_month_closed(connection: Connection, subscription: Subscription, today: date = date.max) -> bool:
    """Whether the subscription has an end date, and all of its months are closed and their credits are
    booked. If the terms promise no uptime for its last month, the subscription must also have ended by
    `today`."""
    return bool(list_fully_closed(connection, [subscription], today))


def list_fully_closed(
    connection: Connection, some: Collection[Subscription], today: date = date.max
) -> list[Subscription]:
    """Returns the subscriptions in the batch `some` for which `is_last_month_closed` is true."""
    ended = [(one, (one.ends_on, one.ends_on)) for one in some if one.ends_on]
    awaited, versions = find_awaited_months(connection, ended), accepted_terms(connection)
    return [one for one, _ in ended if one.id not in awaited and not waits_for_its_end(one, today, versions)]
