"""An in-memory summary of every subscription, for requests that concern all of them: which targets they
depend on, and whose invoices are blocked, final, or waiting after an import."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from datetime import date, timedelta
from functools import cached_property, lru_cache, partial
from hashlib import sha256
from itertools import islice
from typing import NamedTuple, cast
from weakref import WeakKeyDictionary

from msgspec import Struct, json
from sqlalchemy import Connection, Engine

from garant.client.billing.customers import CustomerPage
from garant.client.billing.overview import Dependents, ImportedInvoices, Reason
from garant.client.billing.seller import Seller
from garant.client.billing.subscriptions import LIST_SUMMARIES, DependentResponse, TargetDependentsResponse
from garant.money import Amount, format_amount
from garant.time import Instant
from services.billing.customers.parties import InvoiceBlocked, InvoicingRules
from services.billing.customers.seller.store import current_seller
from services.billing.customers.store import list_names
from services.billing.invoices.schedule import find_pending_places, scan_pending_invoices
from services.billing.invoices.waiting_terms import list_waiting_terms, sum_waiting
from services.billing.runtime.change_cache import ChangeCache
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.describe import summarize_subscription
from services.billing.subscriptions.plans import needs_monitoring
from services.billing.subscriptions.store import list_subscription_ids, read_subscription_pages
from services.billing.subscriptions.target_dependents import list_targets
from services.billing.tables import Among
from shared.calendar import local_date
from shared.database import Clock, read_transaction
from shared.database.long_lists import MAX_IN_QUERY
from shared.figures.customer_rows import CustomerRow, build_rows, cut_customer_page, sort_accounts
from shared.requests.billing.customers import CustomerSearch
from shared.user_input.words import fold_text

Promises = dict[str | None, tuple[int, str]]
"""Maps a target to (number of subscriptions that are promised its uptime, account of one of them). The key
None stands for cloud subscriptions that have a promise but no target."""
DRAFTS_AHEAD = timedelta(days=32)
"""How far ahead the summaries can serve the list of draft invoices. The console lists the next 31 days."""


class NextInvoice(NamedTuple):
    """The fields of a `PendingInvoice` that a summary needs. `reason` says why the invoice is blocked."""

    place: str
    subscription: str
    account: str
    currency: str
    is_final: bool
    blocked_by: str | None
    reason: Reason | None
    blocked_code: str | None = None


class Summary(Struct, frozen=True, gc=False):
    """The summary of one subscription, as of one date."""

    account: str
    targets: tuple[str, ...]
    """The targets that the subscription depends on. Empty if it is not running."""
    targets_or_later: tuple[str, ...]
    promised: tuple[str | None, ...]
    """The targets with an uptime promise. `(None,)` if a cloud subscription has a promise but no target."""
    next_invoice: NextInvoice | None
    waiting: tuple[str, int, Amount] | None
    """(currency, count, sum) of the invoices for periods before the import that await staff's approval."""
    starts_on: date = date.max
    listed: str = ""
    """The subscription's `SubscriptionSummary`, as JSON."""
    name: str = ""
    """The customer's name, or the account id if the customer has no name."""
    place: str = ""
    """The sort key (`PendingInvoice.place`) of the next invoice if it is due within `DRAFTS_AHEAD`, or ""."""


@lru_cache(maxsize=20_000)  # building these is the slowest step, and few of them change
def _describe_target(target: str | None, subscriptions: int, account: str) -> Dependents:
    return Dependents(target=target, subscriptions=subscriptions, account=account)


class Summaries:
    """All subscriptions' summaries by id, with derived views that are computed on first use. Callers must not
    modify any of them."""

    def __init__(self, by_id: Mapping[str, Summary], today: date = date.min) -> None:
        self.by_id, self._today = by_id, today
        self._ranks: dict[str, list[list[str]]] = {}

    @cached_property
    def names(self) -> dict[str, str]:
        """The customers' names by account."""
        return {one.account: one.name for one in self.by_id.values()}

    def find_page(self, query: CustomerSearch, others: dict[str, str]) -> CustomerPage:
        """Sorts `query.accounts` by `query.sort`, in the same order as `sort_accounts`, and returns the
        requested page. `others` maps the accounts that have no subscription to their names."""
        wanted, keys = set(query.accounts), [(fold_text(name), account) for account, name in others.items()]
        keys = sorted([key for key in self._by_name if key[1] in wanted] + keys)
        if query.sort == "-name":
            keys.sort(key=lambda key: key[0], reverse=True)
        ranks = query.ranks if query.sort.endswith("name") else self._rank(query.sort)
        return cut_customer_page(
            [key[1] for key in keys], self.names | others, ranks, query.after, query.limit
        )

    @cached_property
    def _by_name(self) -> list[tuple[str, str]]:
        return sorted((fold_text(name), account) for account, name in self.names.items())

    def _rank(self, sort: str) -> list[list[str]]:
        """Ranks the accounts by plan or price, as `ranks` for `cut_customer_page`, with one account per rank.
        An account whose subscriptions have all ended has no plan or price, and is left out."""
        if sort not in self._ranks:
            ordered = sort_accounts(self.names, self._rows, sort.removeprefix("-"), sort.startswith("-"))
            self._ranks[sort] = [[one] for one in ordered if self._rows[one].prices]
        return self._ranks[sort]

    @cached_property
    def _rows(self) -> dict[str, CustomerRow]:
        sold = LIST_SUMMARIES.read([json.decode(one.listed) for one in self.by_id.values()])
        return {row.account: row for row in build_rows(self.names, sold, [], self._today)}

    @cached_property
    def next_invoices(self) -> list[NextInvoice]:
        """The subscriptions' next pending invoices, in the order of `list_pending_invoices`."""
        return sorted(one.next_invoice for one in self.by_id.values() if one.next_invoice)

    @cached_property
    def first_starts_on(self) -> date | None:
        return min((one.starts_on for one in self.by_id.values()), default=None)

    @cached_property
    def with_final_invoice(self) -> list[str]:
        return [one.subscription for one in self.next_invoices if one.is_final]

    @cached_property
    def promises(self) -> Promises:
        counts = Counter(target for one in self.by_id.values() for target in one.promised)
        first = {target: one.account for one in reversed([*self.by_id.values()]) for target in one.promised}
        return {target: (subscriptions, first[target]) for target, subscriptions in counts.items()}

    @cached_property
    def promises_version(self) -> str:
        """A hash of `promises`, which is equal in all instances that have the same data."""
        return sha256(json.encode((list(self.promises), list(self.promises.values())))).hexdigest()[:32]

    @cached_property
    def promised_targets(self) -> list[Dependents]:
        return [_describe_target(target, *promise) for target, promise in self.promises.items()]

    @cached_property
    def imported(self) -> ImportedInvoices:
        sums, invoices = Counter[str](), 0
        for currency, number, total in (one.waiting for one in self.by_id.values() if one.waiting):
            sums[currency] += total
            invoices += number
        totals = {currency: format_amount(Amount(sums[currency])) for currency in sorted(sums)}
        return ImportedInvoices(invoices=invoices, totals=totals)

    def list_dependents(self, target: str, *, or_later: bool) -> list[str]:
        """The sorted ids of the subscriptions that depend on `target` today, or with `or_later` in future."""
        return sorted(self._dependents.get((target, or_later), ()))

    def describe_dependents(self, target: str, limit: int, *, or_later: bool) -> TargetDependentsResponse:
        """Counts the subscriptions that depend on `target`, and lists the first `limit` by id. `or_later`
        includes subscriptions that will depend on it in future."""
        ids = self.list_dependents(target, or_later=or_later)
        first = [DependentResponse(subscription=id, account=self.by_id[id].account) for id in ids[:limit]]
        return TargetDependentsResponse(target=target, count=len(ids), subscriptions=first, today=self._today)

    @cached_property
    def _dependents(self) -> dict[tuple[str, bool], list[str]]:
        ids: dict[tuple[str, bool], list[str]] = {}
        for id, one in self.by_id.items():
            for or_later, targets in ((False, one.targets), (True, one.targets_or_later)):
                for target in targets:
                    ids.setdefault((target, or_later), []).append(id)
        return ids


_caches: WeakKeyDictionary[Engine, ChangeCache[Summaries]] = WeakKeyDictionary()
"""One cache for each database, shared by all routes and by the periodic task that refreshes it."""


def read_summaries(
    connection: Connection,
    rules: InvoicingRules,
    now: Instant,
    cache: ChangeCache[Summaries] | None = None,
    *,
    is_periodic: bool = False,
) -> Summaries:
    """The summaries as of `now`. `connection` must be a `read_transaction`."""
    cache = cache or _caches.setdefault(connection.engine, ChangeCache())
    return cache.read_each(
        connection,
        lambda: (local_date(now, rules.zone), rules, _find_seller(connection, rules)),
        partial(_summarize, connection, rules, now),
        partial(Summaries, today=local_date(now, rules.zone)),
        now if is_periodic else None,
    )


def renew_summaries(engine: Engine, rules: InvoicingRules, clock: Clock) -> None:
    """Refreshes the cached summaries in advance, so that a request seldom has to read all subscriptions."""
    with read_transaction(engine) as connection:
        read_summaries(connection, rules, clock(), is_periodic=True)


def _summarize(
    connection: Connection, rules: InvoicingRules, now: Instant, among: Among
) -> dict[str, Summary]:
    today, versions = local_date(now, rules.zone), accepted_terms(connection)
    # If every plan promises uptime, no subscription's plan needs to be looked up.
    all_count = all(terms.uptime for one in versions.versions for terms in one.terms.of_all_plans())
    invoices = {one.subscription: one for one in _read_next_invoices(connection, rules, now, among)}
    waiting = {} if rules.credits_only else dict(_read_waiting(connection, rules, among))
    places, summaries = find_pending_places(connection, rules, today + DRAFTS_AHEAD, among), {}
    for page in read_subscription_pages(
        connection, list_subscription_ids(connection) if among is None else among
    ):
        names = dict(list_names(connection, {one.started.account for one in page.values()}, limit=None))
        for id, one in page.items():
            targets, promised = list_targets(one, today), tuple[str | None, ...]()
            if one.runs_on(today) and (all_count or needs_monitoring(one, today, versions)):
                # Nobody promises the uptime of what customers run themselves.
                promised = targets or ((None,) if one.deployment_on(today) == "cloud" else ())
            or_later = list_targets(one, today, or_later=True)
            account, starts_on = one.started.account, one.started.starts_on
            listed = summarize_subscription(one, today).model_dump_json()
            billed, name = (invoices.get(id), waiting.get(id)), names.get(account, account)
            summaries[id] = Summary(
                account, targets, or_later, promised, *billed, starts_on, listed, name, places.get(id, "")
            )
    return summaries


def _read_waiting(
    connection: Connection, rules: InvoicingRules, among: Among
) -> Iterator[tuple[str, tuple[str, int, Amount]]]:
    waiting = list_waiting_terms(connection, among=among)
    while page := list(islice(waiting, MAX_IN_QUERY)):
        for one, total in zip(page, sum_waiting(connection, page, rules), strict=True):
            yield one.subscription.id, (one.subscription.started.currency, len(one.terms), total)


def _read_next_invoices(
    connection: Connection, rules: InvoicingRules, now: Instant, among: Among
) -> Iterator[NextInvoice]:
    for one in scan_pending_invoices(connection, rules, now, among=among):
        payer, is_final, code = one.subscription.payer, one.final is not None, one.blocked_code
        reason = cast("Reason", code.partition("/")[0]) if code else None
        yield NextInvoice(one.place, one.subscription.id, *payer, is_final, one.blocked_by, reason, code)


def _find_seller(connection: Connection, rules: InvoicingRules) -> Seller | str | None:
    """Returns the result of `current_seller`, or the error message if the seller's details are unusable."""
    try:
        return current_seller(connection, rules)
    except InvoiceBlocked as problem:
        return str(problem)
