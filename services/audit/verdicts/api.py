"""The route that says why a customer's months, outages and tickets have earned credits, or why not."""

import asyncio
from functools import partial
from typing import Annotated

from fastapi import APIRouter, Query, Response

from garant.client.status.verdicts import Verdicts
from services.audit.explanations.api import AsOf
from services.audit.replay.past_journal import check_past
from services.audit.replay.replica import JournalReplica
from services.audit.replay.worker_answer import compute_json
from services.audit.verdicts.account_verdicts import (
    Kind,
    Question,
    find_subject,
    read_past_verdicts,
    read_verdicts,
)
from services.sla.runtime.journal import KafkaJournal
from shared.clock import Clock
from shared.settings import KafkaSettings
from shared.web.api import AnyId

Period = Annotated[
    str | None,
    Query(description="Such as 2027-01, 2027-Q1 or 2027. Without it, the present month and the one before"),
]


def verdict_routes(replica: JournalReplica, kafka: KafkaSettings, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["explanations"])

    def find_partitions(question: Question) -> list[int]:
        with replica.reading():
            return list(replica.ids_of(find_subject(replica, question)[1]))

    @routes.get("/verdicts/{name:path}", response_model=Verdicts)
    async def show_verdicts(
        name: AnyId,
        period: Period = None,
        kind: Annotated[Kind | None, Query(description="What `name` is the id of")] = None,
        as_of: AsOf = None,
    ) -> Response:
        """Why each period, outage and ticket of the account or subscription `name` has earned a credit, or
        why not. `name` may also be a single ticket."""
        question = Question(name, period, kind)
        if as_of is None:
            found = await asyncio.to_thread(
                lambda: read_verdicts(replica, question, clock()).model_dump_json()
            )
            return Response(found, media_type="application/json")
        check_past(as_of, clock())
        partitions = await asyncio.to_thread(find_partitions, question)
        work = partial(read_past_verdicts, KafkaJournal(kafka), question, as_of, partitions)
        return Response(await compute_json(kafka, work), media_type="application/json")

    return routes
