"""Previews the credits that events would cause, before the events are published. The SLA projection applies
them to a copy of the present history. Nothing is published or stored."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from datetime import date
from typing import Any

from msgspec.structs import replace

from garant.events import CreditGranted, EmittedEvent, Event, EventRejected, JournalPosition, QuotaWarned
from garant.events.codec import decode_event, encode, encode_entry
from services.audit.figures.period_figures import month_of_credit, period_figures, rights_to_terminate
from services.audit.figures.present_timelines import forecast_timeline
from services.audit.replay.present_history import PresentHistories, open_histories
from services.sla.projections.engine import credits
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.credit_copies import copy_credits
from services.sla.projections.measures.periods import month_name, period_of
from services.sla.projections.measures.subscriptions import all_targets
from services.sla.projections.measures.timeline import Timeline
from services.sla.projections.promises.uptime import next_close
from services.sla.runtime.imported_credits import find_imported
from services.sla.runtime.renewed_deadlines import apply_entry, renew_at_close
from shared import calendar
from shared.figures.gaps import read_basis
from shared.previews.credit_preview import ChangeKind, CreditChange, CreditPreview, TerminationChange
from shared.settings import KafkaSettings
from shared.terms.credit_periods import is_credit_promised, period_dates
from shared.terms.rules import left_out_ms

ComingOutage = tuple[str, int, int]
"""A target, and the start and end (ms) of a time in which it is expected to be down."""


def preview_credits(settings: KafkaSettings, events: Sequence[Event], now: int) -> CreditPreview:
    """Returns the changes to credits if `events` were published in this order at `now` (ms). Raises
    OperatorError if the journal cannot be read."""
    with open_histories(settings) as histories:
        return preview_on(histories, events, now)


def preview_texts(settings: KafkaSettings, events: Sequence[str], now: int) -> CreditPreview:
    """Previews events that are given as JSON. Raises Undecodable, and like `preview_credits`."""
    return preview_credits(settings, [decode_event(event.encode()) for event in events], now)


def preview_on(histories: PresentHistories, events: Sequence[Event], now: int) -> CreditPreview:
    """Previews `events` on histories that are already open. Reads only the partitions that they concern."""
    accounts = [getattr(event, "account", None) for event in events]
    homes = [None if account is None else histories.partition_of(account) for account in accounts]
    partitions = {home for home in homes if home is not None}
    partitions |= histories.partitions_depending_on(_named(events, "target"))
    if any(_concerns_all(event) for event in events):
        partitions = set(histories.partitions)
    parts, unrecorded = [], 0
    for partition in sorted(partitions):
        projection, waiting = histories.read(partition, now)
        own = [event for event, home in zip(events, homes, strict=True) if home in (None, partition)]
        parts.append(preview_partition(projection, own, now))
        unrecorded += waiting
    return CreditPreview(
        sorted((change for part in parts for change in part.changes), key=_by_customer),
        [revision for part in parts for revision in part.revisions],
        list(dict.fromkeys(reason for part in parts for reason in part.rejected)),
        unrecorded,
        quota_warnings=[warning for part in parts for warning in part.quota_warnings],
        terminations=sorted(one for part in parts for one in part.terminations),
        renewals=[renewal for part in parts for renewal in part.renewals],
    )


def preview_partition(
    projection: SlaProjection, events: Sequence[Event], now: int, coming: Sequence[ComingOutage] = ()
) -> CreditPreview:
    """Previews `events` on one partition. This changes `projection`, so discard it afterwards. The forecast
    after the events includes the `coming` outages."""
    history = projection.history
    if not any(getattr(event, "batch", None) for event in events):
        projection.release_corrections()  # keep a running import's effects out of the preview
    through = max([now, *(end - 1 for _, _, end in coming)])
    expected_before = _expected_credits(history, events, now, through)
    rights_before = rights_to_terminate(history)
    emitted, renewals = list[EmittedEvent](), dict[JournalPosition, date]()
    for event in events:
        caused, renewed = apply_entry(projection, history.position + 1, encode_entry(now, encode(event)))
        emitted += [each for each, _ in caused]
        renewals |= renewed
    emitted += projection.release_corrections()  # they apply anyway once the wait for another batch ends
    revisions = [each for each in emitted if isinstance(each, CreditGranted)]
    by_credit: dict[str, list[CreditGranted]] = defaultdict(list)
    for revision in revisions:
        by_credit[revision.credit].append(revision)
    changes = [change for each in by_credit.values() if (change := _granted_change(history, each))]
    last_days = {each.credit: renewals[each.journal] for each in revisions if each.journal in renewals}
    changes = [_renew(change, last_days.get(change.credit)) for change in changes]
    # A revision of 0 changes the restrictions, which can make the credit payable.
    raised = (each[-1] for each in by_credit.values() if sum(one.amount for one in each) >= 0)
    imported = {each.credit for each in find_imported(history, raised) if isinstance(each, CreditGranted)}
    changes = [replace(one, is_imported=True) if one.credit in imported else one for one in changes]
    expected_after = _expected_credits(history, events, now, through, coming)
    for credit, change in (expected_before | expected_after).items():
        before = expected_before[credit].after if credit in expected_before else 0
        after = change.after if credit in expected_after else 0
        change = change if after else replace(change, limited_by=None)
        if before != after and change.is_promised:
            changes.append(replace(change, before=before, after=after, highest=max(before, after)))
    today = calendar.local_date(now, history.terms.zone)
    ended = {name for name, one in history.subscriptions.items() if (one.ends_on or date.max) <= today}
    changes = [
        replace(change, has_ended=change.subscription in ended, is_expired=_is_expired(change, today))
        for change in changes
    ]
    rejected = [each.reason for each in emitted if isinstance(each, EventRejected)]
    warnings = _emailed_warnings(history, emitted, now)
    rights = rights_to_terminate(history)
    terminations = sorted(TerminationChange(*one, one in rights) for one in rights ^ rights_before)
    changes.sort(key=_by_customer)
    preview = CreditPreview(changes, revisions, rejected, quota_warnings=warnings, terminations=terminations)
    return replace(preview, renewals=list(renewals.items()))


def _renew(change: CreditChange, until: date | None) -> CreditChange:
    return replace(change, claim_until=max(str(until), change.claim_until or "")) if until else change


def _is_expired(change: CreditChange, today: date) -> bool:
    """Whether a new credit is past its claim deadline. Always False for an existing credit, because only
    billing knows whether it was claimed."""
    return not change.before and date.fromisoformat(change.claim_until or "9999-12-31") < today


def _emailed_warnings(history: History, emitted: Iterable[EmittedEvent], now: int) -> list[QuotaWarned]:
    """Returns the quota warnings that support would email: for each subscription, the highest threshold that
    is still reached, in a quota year that is not over."""
    today, last = calendar.local_date(now, history.terms.zone), {}
    for event in emitted:
        if type(event) is QuotaWarned and history.terms.is_promised_on(event.year_starts_on):
            subscription, year = history.subscriptions[event.subscription], event.year_starts_on
            until = min(calendar.add_months(year, 12), subscription.ends_on or date.max)
            if today < until and event.percent in subscription.quota_years[year].warned_percents:
                last[event.subscription] = event
    return list(last.values())


def _granted_change(history: History, revisions: Sequence[CreditGranted]) -> CreditChange | None:
    """Combines the revisions of one credit into one change. Returns None if they have no net effect and never
    raised the total. A revision of 0 counts as an effect: it changes a restriction such as a claim
    deadline."""
    last = revisions[-1]
    before, highest = revisions[0].total - revisions[0].amount, max(each.total for each in revisions)
    kind: ChangeKind = "new" if not before else "changed" if last.total else "withdrawn"
    if before == last.total and not (before and any(each.amount == 0 for each in revisions)):
        if highest <= before:
            return None
        kind = "temporary"
    view = SubscriptionView(history.subscriptions[last.subscription], history.targets, history.terms)
    return _change(view, last, before, max(before, highest), kind)


def _change(
    view: SubscriptionView, credit: CreditGranted, before: int, highest: int, kind: ChangeKind
) -> CreditChange:
    ids = credit.account, credit.subscription, credit.credit
    month, percent, is_due_to_gaps = (
        month_of_credit(credit, view.zone, view.subscription.ends_on),
        None,
        False,
    )
    if (dates := period_dates(credit.period)) is not None:
        figures, uptime = period_figures(view, credit.period), view.terms_of(dates[0]).terms.uptime
        percent = figures.uptime_percent
        if (basis := read_basis(credit, view.terms_of(dates[0]).terms)) is not None:
            measurable_ms = figures.window_ms - left_out_ms(figures.excluded_ms, uptime)
            is_due_to_gaps = not basis.is_earned_by(figures.down_ms, measurable_ms)
    amounts = before, int(credit.total), int(highest)
    change = CreditChange(
        *ids, credit.cause, credit.period, month, credit.currency, *amounts, kind, percent, is_due_to_gaps
    )
    claim, forfeits = credit.calculation.get("claim"), credit.calculation.get("at_end") == "forfeited"
    return replace(
        change,
        needs_claim=claim is not None,
        claim_until=claim and claim["until"],
        forfeits=forfeits,
        limited_by=next((name for name in ("cap", "minimum") if name in credit.calculation), None),
        is_promised=is_credit_promised(view.terms, credit.period, view.subscription.starts_on),
    )


def _expected_credits(
    history: History, events: Sequence[Event], now: int, through: int, coming: Sequence[ComingOutage] = ()
) -> dict[str, CreditChange]:
    """Forecasts the uptime credits of the open periods that begin by `through` (ms), by credit id. Assumes
    that monitored targets are up from `now` on, except in the `coming` outages. Covers only the subscriptions
    that `events` concern."""
    targets, names = _named(events, "target"), _named(events, "subscription")
    concerns_all = any(_concerns_all(event) for event in events)
    last_day = calendar.local_date(through, history.terms.zone)
    timelines: dict[str, Timeline] = {}
    cache: dict[Any, Any] = {}
    expected = {}
    for name, subscription in history.subscriptions.items():
        own = all_targets(subscription)
        if not (concerns_all or name in names or own & targets):
            continue
        for target in own - timelines.keys():
            outages = [(start, end) for down, start, end in coming if down == target]
            timelines[target] = forecast_timeline(history.targets.get(target) or Timeline(), now, outages)
        view = SubscriptionView(copy_credits(subscription), timelines, history.terms, cache)
        while (closing := next_close(view)) is not None and period_of(view, closing[1])[0] <= last_day:
            periods = month_name(closing[1]), view.period(closing[1]).name
            for each in credits.on_due(view, closing[0]):
                if isinstance(each, CreditGranted) and each.period in periods:
                    until = renew_at_close(view, each, closing[0] - 1, closing[0])
                    expected[each.credit] = _renew(_change(view, each, 0, each.total, "expected"), until)
    return expected


def _named(events: Iterable[Event], field: str) -> set[str]:
    return {getattr(event, field) for event in events if hasattr(event, field)}


def _concerns_all(event: Event) -> bool:
    return not hasattr(event, "account") and not hasattr(event, "target")


def _by_customer(change: CreditChange) -> tuple[str, str, str]:
    return change.account, change.month, change.credit
