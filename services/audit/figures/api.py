"""The routes with one customer's figures."""

from __future__ import annotations

from asyncio import Semaphore
from collections.abc import Awaitable, Callable, Sequence
from datetime import date
from functools import partial
from typing import Annotated

from fastapi import APIRouter, Depends, Path, Query

from garant.client.billing.credits import CreditReviews
from garant.client.status.account_month import AccountMonth, Consequences, MonitoringGap, TicketChanges
from garant.client.status.late_facts import LateFact
from garant.errors import OperatorError, Unavailable
from services.audit.figures.account_month import read_account_month
from services.audit.figures.consequences import read_consequences
from services.audit.figures.monitoring_gaps import find_gaps
from services.audit.figures.monthly_list import list_month
from services.audit.figures.reported_spans import ReportedSpan
from services.audit.figures.ticket_journal import TicketJournal
from services.audit.figures.under_review import review_consequences, review_month, without_doubts
from services.audit.replay.replica import JournalReplica
from services.audit.replay.worker_processes import run_tasks
from services.sla.projections.measures.subscriptions import all_targets
from shared.clock import Clock
from shared.runtime.background_tasks import wait_in_thread
from shared.settings import KafkaSettings
from shared.web.api import AnyId

MonthName = Annotated[str, Path(pattern=r"^(current|[12][0-9]{3}-(0[1-9]|1[0-2]))$", examples=["2027-01"])]
_Credits = Annotated[list[str], Query(default_factory=list, description="From billing's credit reviews")]
_ReadSpans = Callable[..., Awaitable[Sequence[ReportedSpan]]]


async def _no_spans() -> list[ReportedSpan]:
    return []


def account_routes(
    replica: JournalReplica,
    clock: Clock,
    sign: Callable[[bytes], bytes] | None = None,
    name_target: Callable[[str], str] = lambda _: "",
    read_spans: _ReadSpans = _no_spans,
    is_gone: Callable[[str], bool] = lambda _: False,
) -> APIRouter:
    """The routes for one customer's figures. They show nothing that the customer may not see, so the portal
    uses them too. The dependency `read_spans` gives the downtime that only monitors reported.
    `is_gone` says whether a target was removed, which ends its outage."""
    routes, reported = APIRouter(tags=["figures"]), Depends(read_spans)

    @routes.get("/accounts/{account}/months/{month}")
    def show_month(
        account: AnyId,
        month: MonthName,
        held: _Credits,
        released: _Credits,
        signed: bool = False,
        spans: Sequence[ReportedSpan] = reported,
    ) -> AccountMonth:
        """A customer's uptime, outages, first responses and quota in a month, or in the `current` one.
        `signed` adds the month's outages and credits as a signed file. Signing needs the database."""
        first_day = None if month == "current" else date.fromisoformat(f"{month}-01")
        # The replica must not change between reading the figures and their signed list.
        with replica.reading() as histories:
            figures = read_account_month(replica, account, first_day, clock())
            owned = [
                (histories[number], ids.subscriptions) for number, ids in replica.ids_of(account).items()
            ]
            subscriptions = (history.subscriptions[one] for history, ids in owned for one in ids)
            targets = sorted({target for one in subscriptions for target in all_targets(one)})
            names = {one: name for one in targets if (name := name_target(one))}
            first_day, reviewed = date.fromisoformat(f"{figures.month}-01"), []
            history_of = {name: history for history, ids in owned for name in ids}
            for shown in figures.subscriptions:
                history, reviews = history_of[shown.subscription], CreditReviews(held=held, released=released)
                certain = without_doubts(history, shown.subscription, spans, reviews)
                outages = [
                    one.model_copy(update={"is_ongoing": False}) if all(map(is_gone, one.targets)) else one
                    for one in shown.outages
                ]
                ended = shown.model_copy(update={"outages": outages})
                reviewed.append(review_month(history, ended, certain, first_day, figures.as_of))
            figures = figures.model_copy(update={"target_names": names, "subscriptions": reviewed})
            if not (signed and sign):
                return figures
            listed = list_month(account, owned, first_day)
        signed_list = sign(f"{listed.model_dump_json()}\n".encode())
        return figures.model_copy(update={"signed_list": signed_list.decode()})

    @routes.get("/accounts/{account}/ticket-changes")
    def show_ticket_changes(
        account: AnyId, ticket: Annotated[list[AnyId], Query(default_factory=list, max_length=200)]
    ) -> dict[str, TicketChanges]:
        """The first deadline and the severity changes of each given ticket. Tickets without changes, or of
        another account, are left out. `ticket` may be repeated."""
        with replica.reading():
            journal = TicketJournal(replica)
            return {one: changes for one in ticket if (changes := journal.read_changes(account, one))}

    return routes


def consequence_routes(
    replica: JournalReplica, clock: Clock, read_spans: _ReadSpans = _no_spans
) -> APIRouter:
    """The route for termination rights and credits reduced to zero, for the console's customer page."""
    routes, reported = APIRouter(tags=["figures"]), Depends(read_spans)

    @routes.get("/accounts/{account}/consequences")
    def list_consequences(
        account: AnyId, held: _Credits, released: _Credits, spans: Sequence[ReportedSpan] = reported
    ) -> list[Consequences]:
        """A customer's termination rights and credits reduced to zero, both for the last twelve months."""
        now, reviews = clock(), CreditReviews(held=held, released=released)
        with replica.reading() as histories:
            found = {shown.subscription: shown for shown in read_consequences(replica, account, now)}
            for number, ids in replica.ids_of(account).items():
                for name in ids.subscriptions:
                    if certain := without_doubts(histories[number], name, spans, reviews):
                        shown = found.get(
                            name, Consequences(subscription=name, termination=None, zero_credits=[])
                        )
                        found[name] = review_consequences(histories[number], shown, certain, now)
        return list(found.values())

    return routes


def late_fact_routes(replica: JournalReplica) -> APIRouter:
    """The route for events that were recorded late. It is for staff only, as it shows authors and reasons."""
    routes = APIRouter(tags=["figures"])

    @routes.get("/accounts/{account}/late-facts")
    def list_late_facts(account: AnyId) -> list[LateFact]:
        """The late events that changed a customer's downtime, verdicts or credits, oldest first."""
        return replica.late_facts(account)

    return routes


def gap_routes(kafka: KafkaSettings, clock: Clock) -> APIRouter:
    routes, one_at_a_time = APIRouter(tags=["figures"]), Semaphore()

    @routes.get("/accounts/{account}/subscriptions/{subscription}/gaps")
    async def list_gaps(account: AnyId, subscription: AnyId, since: date, until: date) -> list[MonitoringGap]:
        """When a subscription's targets were unmeasured, the longest gap first. `until` is not included."""
        task = partial(find_gaps, kafka, account, subscription, (since, until), clock())
        try:
            async with one_at_a_time:  # each loads a journal partition's state
                [(_, gaps), _] = await wait_in_thread(lambda: list(run_tasks([task], 2)))
        except OperatorError as error:
            raise Unavailable(str(error)) from None
        return [MonitoringGap.model_validate(gap) for gap in gaps or ()]

    return routes
