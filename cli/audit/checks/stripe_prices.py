"""Compares the subscriptions that are synchronised from Stripe with Stripe's current data."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from sqlalchemy import Engine

from cli.audit.checks.findings import Difference, Findings
from garant.time import SECOND
from services.billing.stripe_sync.account import Account, Get, connect
from services.billing.stripe_sync.apply import plan_histories, read_predecessors
from services.billing.stripe_sync.history import History
from services.billing.stripe_sync.jobs import OVERLAP_MS, fetch_histories
from services.billing.stripe_sync.store import read_sync
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.state import Subscription
from services.billing.transfers.connectors.stripe.settings import StripeSettings
from shared.calendar import local_date
from shared.database import Clock, read_transaction
from shared.imports.customers.report import RowResult
from shared.locales.plurals import counted

_SLA_COLUMNS = ("price", "plan", "deployment", "targets", "ends_on")


def compare_with_stripe(billing: Engine, clock: Clock, get: Get | None = None) -> Findings:
    """Compares billing's subscriptions with Stripe's. Changes since billing's last synchronisation do not
    count as differences. Raises OperatorError if Stripe is unreachable."""
    with read_transaction(billing) as connection:
        sync, zone = read_sync(connection), accepted_terms(connection).zone
    if sync is None or not sync.is_following:
        return Findings()
    settings = StripeSettings()
    account, today, findings = Account(get or connect(settings)), local_date(clock(), zone), Findings()
    unread_since = max(sync.read_at, clock() - int(settings.read_every_s * SECOND)) - OVERLAP_MS
    results, count = list[RowResult](), 0
    for page in fetch_histories(billing, account, sync, {}, clock, every_one=True):
        with read_transaction(billing) as connection:
            plan = plan_histories(connection, [(one, today) for one in page], zone, today)
            others = read_predecessors(connection, page, zone)
        started = {one.subscription.id: one.subscription for one in plan.rows if not one.result.is_new}
        for history in (one for one in page if one.id in started):
            findings.differences += _check_start(history, started[history.id], others[history.id], zone)
        results += plan.results
        count += sum(not one.result.problems for one in plan.rows)
    unread = account.list_events(unread_since // SECOND)
    for one in results:
        differences = list(_list_differences(one))
        if differences and unread.keys() & {one.subscription, one.account}:
            findings.left_out.append(f"{one.subscription} with Stripe: it has only just changed there.")
        else:
            findings.differences += differences
    if unmapped := sum(bool(one.problems) for one in results):
        findings.left_out.append(
            f"{counted(unmapped, 'subscription')} with Stripe: see Today in the console."
        )
    findings.compared.append(f"{counted(count, 'subscription')} with Stripe")
    return findings


def _check_start(
    history: History, subscription: Subscription, predecessors: Sequence[Subscription], zone: str
) -> Iterator[Difference]:
    """Yields a difference if the subscription starts too early (it overlaps one that it replaces) or too late
    (it omits days on which its price at Stripe was unreadable). Release 0.3.0 set such starts, and
    synchronising with Stripe never corrects a start."""
    about, starts_on = f"{history.id} of {history.account}", subscription.started.starts_on
    for other in predecessors if not history.is_missing else ():
        day = max(starts_on, other.started.starts_on)
        is_shared = set(other.targets_on(day)) & set(subscription.targets_on(day))
        if is_shared and other.runs_on(day) and subscription.runs_on(day):
            kind, detail = "doubled-subscription", f"{other.id} covers it too from {day}"
            yield Difference(kind, f"{kind}:{history.id}/{other.id}", about, detail)
    unread = (
        local_date(at * SECOND, zone)
        for at, one in history.versions.items()
        if one.is_unreadable and not one.is_free
    )
    day = min(unread, default=starts_on)
    if day < starts_on and not any(one.runs_on(day) for one in predecessors):
        kind, detail = "late-subscription", f"no SLA from {day} until {starts_on}"
        yield Difference(kind, f"{kind}:{history.id}", about, detail)


def _list_differences(result: RowResult) -> Iterator[Difference]:
    id, about = result.subscription, f"{result.subscription} of {result.account}"
    if result.is_new:
        yield Difference("missing-subscription", f"missing-subscription:{id}", about)
        return
    for name, change in {one.column: one for one in reversed(result.changes)}.items():
        if name in _SLA_COLUMNS:
            kind = "changed-price" if name == "price" else "changed-subscription"
            detail = f"{name} is {change.before or 'empty'}, by Stripe {change.after or 'empty'}"
            yield Difference(kind, f"{kind}:{id}/{name}", about, detail)
