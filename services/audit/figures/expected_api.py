"""The route with the credits that are earned so far but not granted yet, for billing's accrual."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from fastapi import APIRouter
from msgspec.structs import asdict

from garant.client.status.expected_credits import ExpectedCredit
from garant.events import Credit, MonthClosed
from garant.events.codec import encode_state, state_decoder
from services.audit.figures.present_timelines import forecast_timeline
from services.audit.replay.replica import JournalReplica
from services.sla.projections.engine.credits import on_due, update_credits
from services.sla.projections.engine.history import History
from services.sla.projections.measures.availability import SubscriptionView
from services.sla.projections.measures.periods import period_of
from services.sla.projections.promises.uptime import next_close
from shared.calendar import local_date
from shared.clock import Clock
from shared.terms.credit_periods import is_credit_promised

_PATIENCE_S = 5.0


def expected_credit_routes(replica: JournalReplica, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["figures"])

    @routes.get("/expected-credits", response_model=list[ExpectedCredit])
    def list_expected_credits() -> list[dict[str, Any]]:
        """The credits still to come from the current periods and ongoing outages, assuming that all measured
        targets are up from now on."""
        with replica.reading(_PATIENCE_S) as histories:
            copies = [encode_state(history) for history in histories.values()]
        now, expected = clock(), dict[str, dict[str, Any]]()
        for history in map(state_decoder(History).decode, copies):
            for credit in _conclude_periods(history, now):
                earlier = expected.get(credit.credit, {}).get("amount", 0)
                expected[credit.credit] = asdict(credit) | {"amount": earlier + credit.amount}
        return [credit for credit in expected.values() if credit["amount"]]

    return routes


def _conclude_periods(history: History, now: int) -> Iterator[Credit]:
    """Ends the outages at `now` (ms), closes the periods that have begun, and yields the credit revisions
    that the SLA service would publish. This modifies `history`, so pass a copy."""
    timelines = {name: forecast_timeline(timeline, now) for name, timeline in history.targets.items()}
    today, cache = local_date(now, history.terms.zone), dict[Any, Any]()
    for subscription in history.subscriptions.values():
        view, events = SubscriptionView(subscription, timelines, history.terms, cache), []
        while (closing := next_close(view)) is not None and period_of(view, closing[1])[0] <= today:
            events += on_due(view, closing[0])
        for event in events or update_credits(view, now, now + 1):  # terms may promise no uptime
            # The credit for an unanswered ticket would have grown until the period's end.
            if isinstance(event, MonthClosed) or event.cause == "response":
                continue
            if is_credit_promised(history.terms, event.period, subscription.starts_on):
                yield event
