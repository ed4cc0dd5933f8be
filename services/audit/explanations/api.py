"""The routes that explain a credit. They answer from Kafka, so they need no replica and no database."""

from typing import Annotated

from fastapi import APIRouter, Query, Response
from msgspec.structs import replace

from garant.client.fields import Time
from garant.client.status.explanations import OVER_LIMIT, Explanation, ExplanationProgress
from garant.client.status.late_facts import for_customer
from garant.errors import NotFound
from garant.events import Evidence, TargetStateChanged
from garant.events.codec import encode
from services.audit.evidence.api import Wait
from services.audit.explanations.credit_explanations import CreditExplanations, ExplanationTask
from services.audit.replay.past_journal import check_past
from services.sla.checkpoints.credit_revisions import UnknownCredit
from shared.clock import wall_clock
from shared.locations.monitors import REPORTED_BY
from shared.runtime.background_tasks import wait_in_thread
from shared.web.api import AnyId

Revision = Annotated[int | None, Query(description="The last revision that you know of, to bypass the cache")]
After = Annotated[int | None, Query(description="Wait only for a later `step`, not for the whole answer")]
AsOf = Annotated[
    Time | None, Query(description="Answer with what the journal knew then. This takes a replay")
]


def explanation_routes(explanations: CreditExplanations) -> APIRouter:
    routes = APIRouter(tags=["explanations"])

    @routes.get("/explanations/{credit:path}", response_model=ExplanationProgress)
    async def show_explanation(
        credit: AnyId,
        account: AnyId | None = None,
        revision: Revision = None,
        after: After = None,
        wait: Wait = True,
        as_of: AsOf = None,
    ) -> Response:
        """Why a credit was granted, with its proof by replay. Ask again until the answer `is_done`."""
        check_past(as_of or 0, wall_clock())
        return _respond(
            await wait_in_thread(explanations.explain, credit, account, revision, after, wait, as_of)
        )

    return routes


def portal_explanation_routes(explanations: CreditExplanations) -> APIRouter:
    routes = APIRouter(tags=["explanations"])

    @routes.get("/accounts/{account}/explanations/{credit:path}", response_model=ExplanationProgress)
    async def show_own_explanation(
        account: AnyId, credit: AnyId, revision: Revision = None, after: After = None, wait: Wait = True
    ) -> Response:
        """Why one of the account's credits was granted, without the details that only staff see."""
        task = await wait_in_thread(explanations.explain, credit, account, revision, after, wait)
        task.found = task.found and _hide_staff_details(task.found)  # the task is a copy
        task.problem = task.problem and "The credit cannot be explained."
        return _respond(task)

    return routes


def _respond(task: ExplanationTask) -> Response:
    if task.error_type is UnknownCredit:
        raise NotFound(task.problem)
    progress = {
        "explanation": task.found,
        "step": task.step,
        "is_done": task.is_done,
        "problem": task.problem,
    }
    return Response(encode(progress), media_type="application/json")


def _hide_staff_details(found: Explanation) -> Explanation:
    """Returns a copy without authors, internal reasons and ids, probe results, and notes for staff."""
    return replace(
        found,
        target_periods=tuple(replace(one, because=_hide_checks(one.because)) for one in found.target_periods),
        changes=tuple(
            replace(one, origin=None, event=replace(one.event, because=_hide_checks(one.event.because)))
            for one in found.changes
            if isinstance(one.event, TargetStateChanged)
        ),
        corrections=tuple(replace(one, reason="", author="", batch=None) for one in found.corrections),
        exclusions=tuple(replace(one, exclusion="", author="") for one in found.exclusions),
        maintenance=tuple(
            replace(
                one, maintenance="", excluded=one.excluded if one.excluded in ("yes", OVER_LIMIT) else "no"
            )
            for one in found.maintenance
        ),
        revisions=tuple(replace(one, cause="") for one in found.revisions),
        late_facts=tuple(map(for_customer, found.late_facts)),
        evidence=(),
        terms_used={},
        replay_notes=(),
        newer_python="",
    )


def _hide_checks(votes: tuple[Evidence, ...]) -> tuple[Evidence, ...]:
    """Keeps of each vote its location, and the name of the monitor if one reported the downtime."""
    return tuple(
        Evidence("hidden", vote.location, vote.error if (vote.error or "").startswith(REPORTED_BY) else None)
        for vote in votes
    )
