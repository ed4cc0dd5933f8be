"""The page of one target: its state, its uptime, who depends on it, and corrections of its measurements."""

from __future__ import annotations

from datetime import datetime
from hashlib import sha256
from typing import Any

from fastapi.responses import Response
from msgspec import Struct

from garant.choices import Role
from garant.client import RequestRefused, quote_path
from garant.client.endpoint import Endpoint
from garant.client.status.budgets import LIST_BUDGET_CAUSES
from garant.client.status.events import LIST_EVENTS
from garant.client.status.locations import (
    GET_LOCATION,
    LIST_DISAGREEMENTS,
    LIST_LOCATIONS,
    LIST_UNCONFIRMED_OUTAGES,
)
from garant.client.status.page import GET_PAGE
from garant.client.status.targets import CORRECT_DOWNTIME, GET_TARGET
from garant.errors import OperatorError
from garant.events import Event, State
from garant.time import format_instant, parse_instant
from services.console.lookups.batch import Batch
from services.console.lookups.budgets import BudgetWording, fetch_budgets
from services.console.screens.status_page.screen import name_components
from services.console.screens.targets.check_options import list_options
from services.console.screens.targets.dependents import read_dependents
from services.console.screens.targets.outage_summary import summarize_outage
from services.console.screens.targets.screen import SCREEN, address_of, describe_result, grey_out_old
from services.console.staff.request import RequestContext, StaffRequest
from services.console.staff.timeline import LATEST, list_lines
from shared.imports.outages.run_import import digest_of
from shared.imports.outages.spans import ObservedSpan, correction_event
from shared.pages.forms import local_moment, name_choices
from shared.previews.credit_preview import CreditPreview
from shared.previews.fetch_preview import fetch_preview, wait_for_subscriptions
from shared.web.refusals import ignore_refusal

_CORRECT_TO: tuple[State, ...] = ("up", "down", "unmeasured")


class _Review(Struct, frozen=True):
    """The preview of a change: the `credits` that follow, or a `problem` if they are unknown."""

    digest: str
    credits: CreditPreview | None
    problem: str = ""


@SCREEN.get("/{target}")
def show(request: StaffRequest, target: str) -> Response:
    """Shows a target's state, latest results, uptime and dependent subscriptions."""
    details = request.status.call(GET_TARGET, target)
    causes = request.start(lambda: fetch_budgets(request.status, LIST_BUDGET_CAUSES, target=target, limit=5))
    unconfirmed = request.start(lambda: _read_doubts(request, LIST_UNCONFIRMED_OUTAGES, target))
    disagreements = request.start(lambda: _read_doubts(request, LIST_DISAGREEMENTS, target))
    is_poll = request.request.headers.get("hx-target") == "now-found"  # every 2 s, for the results alone
    with Batch(request, request.status) as status:
        timeline = None if is_poll else status.call(LIST_EVENTS, target=target, **LATEST)
    dependents = read_dependents(request, [target]).get(target)
    results = {
        (one.check, one.location): grey_out_old(
            request, describe_result(request.locale, one), details.interval_s
        )
        for one in details.results
    }
    added = {one.location: one for one in request.status.call(LIST_LOCATIONS)}
    monitors = [one for one in details.locations if one in added and added[one].monitor]
    if is_poll:
        monitors = []
    suggested = (
        one for monitor in monitors for one in request.status.call(GET_LOCATION, monitor).suggestions
    )
    page = (
        name_components(request, request.status.call(GET_PAGE)) if details.components and not is_poll else {}
    )
    return request.render(
        "target.html",
        components=[page.get(one, one) for one in details.components],
        outage=None if is_poll else summarize_outage(request, [details]),
        added=added,
        suggestions=[one for one in suggested if one.target == target],
        target=details,
        address=address_of(target),
        results=results,
        options={one.check: lines for one in details.checks if (lines := list_options(request.locale, one))},
        dependents=dependents,
        causes=causes(),
        timeline=list_lines(request, timeline and timeline()),
        unconfirmed_outages=unconfirmed(),
        disagreements=disagreements(),
        wording=BudgetWording(request.locale.language),
        subject="&".join(f"component={quote_path(one)}" for one in details.components)
        or f"target={quote_path(target)}",
        months=[(datetime.fromisoformat(f"{one.month}-01").date(), one) for one in details.months],
    )


def _read_doubts[Item](request: RequestContext, endpoint: Endpoint[list[Item]], target: str) -> list[Item]:
    with ignore_refusal(503):  # the status service is catching up, or its database is down
        return request.status.call(endpoint, target=target)
    return []


@SCREEN.get("/{target}/correct")
def begin_correction(request: StaffRequest, target: str, start: str = "", end: str = "") -> Response:
    """Shows the form that corrects a target's state from `start` until `end`, such as during an outage. The
    query's `state` and `reason` prefill those fields."""
    return _render_correction(request, target, start, end)


@SCREEN.post("/{target}/correct", Role.OPERATIONS)
def correct(request: StaffRequest, target: str) -> Response:
    """Previews the credits that follow from a correction, and records it once they are confirmed."""
    form = request.form
    start, end = form.moment("starts_at", request.zone), form.moment("ends_at", request.zone)
    state, reason = form.choice("state", _CORRECT_TO), form.text("reason", 1_000)
    if start and end and not start < end <= request.now:
        form.refuse("ends_at", "ends_wrong")
    if not form.errors and start and end and state:
        event = correction_event(ObservedSpan(target, start, end, state), request.now)
        review = review_change(request, event, (start, end, state))
        if form.values.get("confirmed") != review.digest:
            return _render_correction(request, target, "", "", review)
        starts_at, ends_at = format_instant(start), format_instant(end)
        body = {"starts_at": starts_at, "ends_at": ends_at, "state": state, "reason": reason}
        with form.sending():
            try:
                request.status.call(CORRECT_DOWNTIME, target, body=body)
                return request.redirect(request.back or address_of(target), request.locale.text("corrected"))
            except RequestRefused as refusal:
                if refusal.status != 409:
                    raise
                stated = request.status.call(GET_TARGET, target).corrections
                at_that_time = (one for one in stated if (one.starts_at, one.ends_at) == (starts_at, ends_at))
                same = next((one for one in at_that_time if one.state == state), None)
                if same is None:  # the instance that answered has not seen the correction yet
                    raise
                form.refuse("", "done_already", **request.who_and_when(same.author, same.at))
    return _render_correction(request, target, "", "")


def review_change(request: RequestContext, change: Event, typed: object) -> _Review:
    """Previews the credits that `change` would cause. The result's digest is a hash of those credits and of
    the `typed` input, so a confirmation is valid only for this preview."""
    credits, problem = None, ""
    try:
        wait_for_subscriptions(request.billing)
        credits = fetch_preview(request.status, request.billing, [change])
    except OperatorError as error:
        problem = str(error)
    return _Review(sha256(f"{typed!r} {digest_of([], credits)}".encode()).hexdigest(), credits, problem)


def _render_correction(
    request: RequestContext, target: str, start: str, end: str, review: _Review | None = None
) -> Response:
    states = name_choices(request.locale, "state", _CORRECT_TO)
    return render_interval(request, "correct.html", target, start, end, review=review, states=states)


def render_interval(
    request: RequestContext, template: str, target: str, start: str = "", end: str = "", /, **values: Any
) -> Response:
    """Renders a form about a target, such as a correction. `start` and `end` prefill its times, if given."""
    exact = {"starts_at": start, "ends_at": end}
    return request.render(
        template,
        target=request.status.call(GET_TARGET, target),
        address=address_of(target),
        times={name: at and local_moment(parse_instant(at), request.zone) for name, at in exact.items()},
        instants={name: request.form.values.get(f"{name}_exact", at) for name, at in exact.items()},
        **values,
    )
