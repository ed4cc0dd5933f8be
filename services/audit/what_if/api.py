"""The route that computes what a draft of the terms would have cost. Replaying the whole history can take a
minute, so it runs in worker processes, one comparison at a time, and the caller asks again."""

from functools import partial
from time import monotonic
from typing import Any

from fastapi import APIRouter, Response

from garant.errors import InvalidRequest
from garant.events import TermsPublished
from garant.events.codec import encode
from services.audit.what_if.terms_comparison import compare_terms, overrule_terms
from services.sla.runtime.journal import KafkaJournal
from shared.previews.comparison import Comparison, ComparisonProgress, DateRange
from shared.requests.status.previews import ComparedTerms
from shared.runtime.background_tasks import BackgroundTask, BackgroundTasks, wait_in_thread
from shared.settings import KafkaSettings
from shared.terms.drafts.draft_json import read_draft
from shared.user_input.dates import read_range_end

_PROCESSES = 2
_WAIT_S = 1.0


class ComparisonTask(BackgroundTask):
    """The task that compares a draft of the terms with the terms that really applied."""

    events = replayed = 0
    result: tuple[list[Comparison], list[str]] = [], []

    def expect(self, total: int) -> None:
        """Sets how many events there are to replay."""
        self.events = total

    def advance(self, events: int) -> None:
        self.replayed += events


def what_if_routes(kafka: KafkaSettings) -> APIRouter:
    routes = APIRouter(tags=["previews"])
    tasks = BackgroundTasks[ComparisonTask]("comparison", keep=20, at_a_time=1)

    def replay(draft: TermsPublished, plan: str | None, days: DateRange, task: ComparisonTask) -> None:
        task.result = compare_terms(KafkaJournal(kafka), overrule_terms(draft, plan), days, task, _PROCESSES)

    @routes.post("/previews/what-if", response_model=dict[str, Any])
    async def compare(body: ComparedTerms) -> Response:
        """Compares a draft with the terms that applied. Ask again until the answer `is_done`. A comparison
        that had ended when you first asked is repeated, because the history may have grown.

        An uptime credit counts in full if the last day of its period is between `from` and `to`, and
        otherwise not at all. `cut_periods` names the periods of which the range has only a part."""
        try:
            draft = read_draft(body.draft)
            first = None if body.first is None else read_range_end(body.first)
            days = DateRange(first, None if body.last is None else read_range_end(body.last, is_last=True))
        except ValueError as error:
            raise InvalidRequest(str(error)) from None
        key, work = (encode(draft), body.plan, days), partial(replay, draft, body.plan, days)
        task = tasks.find(key)
        is_old = task is not None and task.ended_at < monotonic() - body.waited_s
        if task is None or is_old or not task.is_done:  # requesting a failed task would restart it
            request = partial(tasks.request, key, ComparisonTask, work, again=is_old, wait_s=_WAIT_S)
            task = await wait_in_thread(request)
        percent = 100 * task.replayed // task.events if task.events else 0
        found, cut = task.result
        progress = ComparisonProgress(task.is_done, percent, task.problem, found, days, cut)
        return Response(encode(progress), media_type="application/json")

    return routes
