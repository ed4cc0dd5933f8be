"""Lists an account's outages, verdicts and credits. The vendor signs the list, and the customer computes it
again from a later evidence file."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from datetime import date

from garant.client.status.monthly_list import MonthlyList, SignedCredit, SignedOutage, SignedVerdict
from services.audit.figures.excluded_downtime import find_measured_outages
from services.sla.projections.engine.findings import findings_since
from services.sla.projections.engine.history import History
from services.sla.projections.measures.availability import (
    SubscriptionView,
    availability_between,
    month_bounds,
)
from services.sla.projections.measures.credit_amounts import clip, total_ms
from services.sla.projections.measures.credit_keys import granted_credits
from services.sla.projections.measures.periods import month_name
from services.sla.projections.rules_version import RULES_VERSION
from shared.calendar import period_containing, tzdata_version
from shared.terms.credit_periods import is_credit_promised, is_for_month


def list_month(
    account: str, owned: Sequence[tuple[History, Iterable[str]]], month: date | None
) -> MonthlyList:
    """Lists an account's outages, verdicts and credits for `month` (its first day), or for all months if it
    is None. `owned` pairs each of the account's journal partitions with its subscription ids there."""
    through = max(history.recorded_at for history, _ in owned)
    views = [
        SubscriptionView(history.subscriptions[name], history.targets, history.terms.as_promised())
        for history, names in owned
        for name in sorted(names)
    ]
    return MonthlyList(
        account=account,
        month=month_name(month) if month else None,
        zone=owned[0][0].terms.zone,
        through=through,
        outages=[one for view in views for one in _outages(view, month, through)],
        verdicts=[one for view in views for one in _verdicts(view, month)],
        credits=[one for view in views for one in _credits(view, month)],
        rules=RULES_VERSION,
        tzdata=tzdata_version(),
    )


def _outages(view: SubscriptionView, month: date | None, through: int) -> Iterator[SignedOutage]:
    start, end = month_bounds(view, month) if month else (view.window_start, through)
    _, since, _ = findings_since(view, start, through)  # an outage may have begun in an earlier month
    name = view.subscription.subscription
    for outage, excluded_ms in find_measured_outages(availability_between(view, since, through), True):
        if clip(down := outage.down_spans, start, end):
            parts = {"down_ms": total_ms(down) - excluded_ms, "excluded_ms": excluded_ms}
            yield SignedOutage(subscription=name, starts_at=down[0][0], ends_at=down[-1][1], **parts)


def _verdicts(view: SubscriptionView, month: date | None) -> Iterator[SignedVerdict]:
    for day, closed in view.subscription.months.items():
        if month not in (None, day) or view.terms_of(day).terms.uptime is None:
            continue
        longer = period_containing(day, closed.figures.length).name, closed.figures.longer
        for period, figures in (month_name(day), closed.figures), longer:
            if figures and figures.window_ms:
                yield SignedVerdict(
                    subscription=view.subscription.subscription,
                    period=period,
                    down_ms=figures.down_ms,
                    uptime_percent=figures.uptime_percent,
                    met=figures.met,
                    may_terminate=closed.figures.may_terminate and figures.met is not None,
                )


def _credits(view: SubscriptionView, month: date | None) -> Iterator[SignedCredit]:
    subscription = view.subscription
    for key, granted in granted_credits(view):
        period = key.period
        is_wanted = month is None or is_for_month(period, month, view.zone)
        if granted.total and is_wanted and is_credit_promised(view.terms, period, subscription.starts_on):
            credit = f"{subscription.subscription}/{key.cause}/{key.name}"
            yield SignedCredit(credit=credit, total=granted.total, currency=subscription.currency)
