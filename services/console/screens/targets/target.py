"""One target: how it is, its uptime, who depends on it, and corrections of what was measured."""

from __future__ import annotations

from datetime import datetime
from functools import partial
from typing import Any

from fastapi.responses import Response
from msgspec import Struct

from services.console.access.people import Role
from services.console.lookups.budgets import BudgetWording, read_budgets
from services.console.pages.forms import local_moment
from services.console.screens.targets.check_options import list_options
from services.console.screens.targets.screen import SCREEN, address_of, describe_result
from services.console.staff.request import RequestContext, StaffRequest
from services.sla.audit.credit_preview import CreditPreview
from services.sla.audit.outage_import.plan import ObservedSpan
from services.sla.audit.outage_import.run import digest_of, preview_correction
from shared.contracts.client import RequestRefused, quote_path
from shared.contracts.status.budgets import BudgetCause
from shared.errors import OperatorError
from shared.events import State
from shared.time import format_instant, parse_instant

_CORRECT_TO: tuple[State, ...] = ("up", "down", "unmeasured")


class _Review(Struct, frozen=True):
    """What a person sees before confirming a correction: its `credits`, or the `problem` that hides them."""

    digest: str
    credits: CreditPreview | None
    problem: str = ""


@SCREEN.get("/{target}")
def show(request: StaffRequest, target: str) -> Response:
    """Everything about a target."""
    details = request.status.get(address_of(target))
    found = request.call_all(
        {
            "dependents": partial(request.billing.get, "/dependents", target=target),
            "budgets": partial(
                read_budgets, request.status, BudgetCause, "/budget-causes", target=target, limit=5
            ),
        }
    )
    dependents = next(iter(found["dependents"] or ()), None)
    request.customers.read_names(one["account"] for one in (dependents or {}).get("subscriptions", ()))
    results = {
        (one["check"], one["location"]): describe_result(request.locale, one) for one in details["results"]
    }
    return request.render(
        "target.html",
        target=details,
        address=address_of(target),
        results=results,
        options={
            one["check"]: lines for one in details["checks"] if (lines := list_options(request.locale, one))
        },
        dependents=dependents,
        causes=found["budgets"],
        wording=BudgetWording(request.locale.language),
        on_page="&".join(f"component={quote_path(one)}" for one in details["components"]),
        months=[(datetime.fromisoformat(f"{one['month']}-01").date(), one) for one in details["months"]],
    )


@SCREEN.post("/{target}/remove", Role.OPERATIONS)
def remove(request: StaffRequest, target: str) -> Response:
    """Ends the probing of a target."""
    with request.form.sending():
        request.status.delete(address_of(target))
        return request.redirect("/targets", request.locale.text("removed", target=target))
    return show(request, target)


@SCREEN.get("/{target}/correct")
def begin_correction(request: StaffRequest, target: str, start: str = "", end: str = "") -> Response:
    """A form for the time from `start` until `end`, such as that of an outage."""
    return _render_correction(request, target, start, end)


@SCREEN.post("/{target}/correct", Role.OPERATIONS)
def correct(request: StaffRequest, target: str) -> Response:
    """Shows the credits that follow from a correction, and states it once these are confirmed."""
    form = request.form
    start, end = form.moment("starts_at", request.zone), form.moment("ends_at", request.zone)
    state, reason = form.choice("state", _CORRECT_TO), form.text("reason", 1_000)
    if start and end and not start < end <= request.now:
        form.refuse("ends_at", "ends_wrong")
    if not form.errors and start and end and state:
        review = _review(request, ObservedSpan(target, start, end, state))
        if form.values.get("confirmed") != review.digest:
            return _render_correction(request, target, "", "", review)
        body = {"starts_at": format_instant(start), "ends_at": format_instant(end), "state": state}
        with form.sending():
            try:
                request.status.post(f"{address_of(target)}/corrections", {**body, "reason": reason})
                return request.redirect(address_of(target), request.locale.text("corrected"))
            except RequestRefused as refusal:
                if refusal.status != 409:
                    raise
                stated = request.status.get(address_of(target))["corrections"]
                same = next((one for one in stated if body.items() <= one.items()), None)
                if same is None:  # another instance of the service has answered, which does not know it yet
                    raise
                form.refuse("", "done_already", **request.who_and_when(same["author"], same["at"]))
    return _render_correction(request, target, "", "")


def _review(request: RequestContext, span: ObservedSpan) -> _Review:
    try:
        credits = preview_correction(request.request.app.state.kafka, request.billing, span, request.now)
    except OperatorError as error:
        return _Review(digest_of([span], None), None, str(error))
    return _Review(digest_of([span], credits), credits)


def _render_correction(
    request: RequestContext, target: str, start: str, end: str, review: _Review | None = None
) -> Response:
    """`start` and `end` are instants, or "" where the fields are empty at first."""
    exact = {"starts_at": start, "ends_at": end}
    details: dict[str, Any] = request.status.get(address_of(target))
    return request.render(
        "correct.html",
        target=details,
        review=review,
        address=address_of(target),
        times={name: at and local_moment(parse_instant(at), request.zone) for name, at in exact.items()},
        exact={name: request.form.values.get(f"{name}_exact", at) for name, at in exact.items()},
        states=[(one, request.locale.text(f"state_{one}")) for one in _CORRECT_TO],
    )
