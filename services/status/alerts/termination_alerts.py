"""Alerts staff when a customer gains the right to terminate: once per subscription and missed period."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence

from garant.client.billing.credits import CreditReviews
from garant.client.support.staff_alerts import MAX_LISTED, AlertedRight, TerminationRightsGained
from garant.events import EmittedEvent, MonthClosed
from services.audit.figures.consequences import recent_months, termination_right
from services.audit.figures.reported_spans import ReportedSpan
from services.audit.figures.under_review import mark_review, without_doubts
from services.audit.replay.replica import JournalReplica
from services.sla.projections.engine.history import History
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.credit_keys import granted_credits
from services.status.page.subscribers.bookmarks import Bookmarks, Finding, Reached


class TerminationWatch:
    """Finds customers who have newly gained the right to terminate. Scanning all subscriptions is needed only
    after the replica has started, or after a month has closed that gives a customer this right."""

    def __init__(self, replica: JournalReplica) -> None:
        self._replica = replica
        self._settled: int | None = None
        """The replica's `generation` at the last scan that found no new right. None if a scan is needed."""
        self._spans: Sequence[ReportedSpan] | None = ()
        replica.listen(self._note_entry)

    def note_spans(self, read_spans: Callable[[], Sequence[ReportedSpan]]) -> None:
        """Prepares `find_alerts`: if a scan is due, stores the downtime that only monitors reported."""
        self._spans = None if self._settled == self._replica.generation else read_spans()

    def _note_entry(self, _history: History, _entry: object, emitted: Sequence[EmittedEvent]) -> None:
        if any(isinstance(one, MonthClosed) and one.may_terminate for one in emitted):
            self._settled = None

    def find_alerts(self, now: int, bookmarks: Bookmarks) -> Iterator[Finding]:
        """Yields one finding for all new rights to terminate, if there are any. Raises Unavailable."""
        if self._settled == self._replica.generation or self._spans is None:
            return
        with self._replica.reading() as histories:
            if not (gained := dict(_find_new_rights(histories.values(), self._spans, now, bookmarks))):
                self._settled = self._replica.generation
                return
        latest = {(one.account, one.subscription): one for one in gained.values()}
        about = TerminationRightsGained(
            customers=len({account for account, _ in latest}),
            count=len(latest),
            subscriptions=[latest[ids] for ids in sorted(latest)[:MAX_LISTED]],
        )
        yield Finding(dict.fromkeys(gained, Reached(now)), about.type, lambda: about)


def _find_new_rights(
    histories: Iterable[History], spans: Sequence[ReportedSpan], now: int, bookmarks: Bookmarks
) -> Iterator[tuple[tuple[str, str], AlertedRight]]:
    """Yields bookmark key and right for each recent right to terminate that has not been alerted yet.
    Subscriptions that have ended are left out."""
    for history in histories:
        months = recent_months(now, history.terms.zone)
        for name, subscription in history.subscriptions.items():
            for month, closed in subscription.months.items():
                if not closed.figures.may_terminate or month not in months:
                    continue
                key = "termination", f"{name}/{month}"
                view = SubscriptionView(subscription, history.targets, history.terms)
                if (
                    key not in bookmarks
                    and now < view.window_end
                    and (right := termination_right(view, month))
                ):
                    # Billing is about to hold each of these credits that rests on a gap in monitoring.
                    held = [
                        f"{name}/uptime/{credit.name}"
                        for credit, granted in granted_credits(view)
                        if granted.total
                    ]
                    if certain := without_doubts(history, name, spans, CreditReviews(held=held)):
                        right = mark_review(right, termination_right(certain, month) is None)
                    yield key, AlertedRight(account=subscription.account, subscription=name, right=right)
