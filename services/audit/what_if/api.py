"""The route that computes what a draft of the terms would have cost. Replaying the whole history can take a
minute, so it runs in worker processes, one comparison at a time, and the caller asks again."""

import asyncio
from functools import partial
from time import monotonic
from typing import Any

from fastapi import APIRouter, Response

from garant.errors import InvalidRequest
from garant.events import TermsPublished
from garant.events.codec import encode
from services.audit.what_if.terms_comparison import compare_terms, overrule_terms
from services.sla.runtime.journal import KafkaJournal
from shared.previews.comparison import Comparison, ComparisonProgress
from shared.requests.status.previews import ComparedTerms
from shared.runtime.background_tasks import BackgroundTask, BackgroundTasks
from shared.settings import KafkaSettings
from shared.terms.drafts.draft_json import DraftInvalid, read_draft

_PROCESSES = 2
_WAIT_S = 1.0


class ComparisonTask(BackgroundTask):
    """The task that compares a draft of the terms with the terms that really applied."""

    events = replayed = 0
    found: list[Comparison] | None = None

    def expect(self, total: int) -> None:
        """Sets how many events there are to replay."""
        self.events = total

    def advance(self, events: int) -> None:
        self.replayed += events


def what_if_routes(kafka: KafkaSettings) -> APIRouter:
    routes = APIRouter(tags=["previews"])
    tasks = BackgroundTasks[ComparisonTask]("comparison", keep=20, at_a_time=1)

    def replay(draft: TermsPublished, plan: str | None, task: ComparisonTask) -> None:
        task.found = compare_terms(KafkaJournal(kafka), overrule_terms(draft, plan), task, _PROCESSES)

    @routes.post("/previews/what-if", response_model=dict[str, Any])
    async def compare(body: ComparedTerms) -> Response:
        """Compares a draft with the terms that applied. Ask again until the answer `is_done`. A comparison
        that had ended when you first asked is repeated, because the history may have grown."""
        try:
            draft = read_draft(body.draft)
        except DraftInvalid as error:
            raise InvalidRequest(str(error)) from None
        key, now = (encode(draft), body.plan), monotonic()
        task = tasks.find(key)
        if task is None or task.ended_at < now - body.waited_s:
            task = tasks.request(key, ComparisonTask, partial(replay, draft, body.plan), again=True)
        while not task.is_done and monotonic() < now + _WAIT_S:
            await asyncio.sleep(0.05)
            task = tasks.find(key) or task
        percent = 100 * task.replayed // task.events if task.events else 0
        progress = ComparisonProgress(task.is_done, percent, task.problem, task.found or [])
        return Response(encode(progress), media_type="application/json")

    return routes
