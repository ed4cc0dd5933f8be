"""Excludes downtime because of its cause, and withdraws such an exclusion. Both are previewed first."""

from __future__ import annotations

from fastapi.responses import Response

from garant.choices import Role
from garant.client.status.targets import EXCLUDE_DOWNTIME, GET_TARGET, WITHDRAW_EXCLUSION
from garant.client.status.terms import LIST_TERMS
from garant.terms import Texts
from garant.time import format_instant
from services.console.screens.targets.dependents import read_dependents
from services.console.screens.targets.screen import SCREEN, address_of
from services.console.screens.targets.target import render_interval, review_change
from services.console.staff.request import RequestContext, StaffRequest
from shared.previews.fetch_preview import exclusion_event


@SCREEN.get("/{target}/decide")
def ask_which(request: StaffRequest, target: str) -> Response:
    """Asks whether to correct a wrong measurement or to exclude downtime, and links to the matching form."""
    return render_interval(request, "decide.html", target)


@SCREEN.get("/{target}/exclude")
def begin_exclusion(request: StaffRequest, target: str, start: str = "", end: str = "") -> Response:
    """Shows the exclusion form, prefilled from the query's `start`, `end`, `clause`, `cause` and repeated
    `subscription`."""
    chosen = request.request.query_params.getlist("subscription")
    return _render(request, target, chosen, start, end, review=None, planned=None)


@SCREEN.post("/{target}/exclude", Role.OPERATIONS)
def exclude(request: StaffRequest, target: str) -> Response:
    """Excludes downtime from the SLA. Staff first confirm a preview of the effect and who sees the cause."""
    form, review, planned = request.form, None, None
    start, end = form.moment("starts_at", request.zone), form.moment("ends_at", request.zone)
    clause = form.text("clause", required=False)
    cause = form.line("cause", required=not clause)
    only = request.pickers["subscriptions"].read("subscriptions") if form.values.get("only_some") else None
    if only == []:
        form.refuse("subscriptions", "choose_customers")
    if start and end and not start < end <= request.now:
        form.refuse("ends_at", "ends_wrong")
    if not form.errors and start and end:
        times = {"starts_at": format_instant(start), "ends_at": format_instant(end)}
        body = {**times, "clause": clause, "cause": cause or None, "subscriptions": only}
        with form.sending():
            planned = request.status.call(
                EXCLUDE_DOWNTIME, target, body=body | {"dry_run": True, "with_credits": False}, key=form.key
            )
            if "exists" in planned.warnings:
                done = request.locale.text("done_already", **request.who_and_when(planned.author, planned.at))
                return request.redirect(request.back or address_of(target), done)
            review = review_change(request, exclusion_event(target, planned, request.now), body)
            if form.values.get("confirmed") == review.digest:
                request.status.call(EXCLUDE_DOWNTIME, target, body=body, key=form.key)
                return request.redirect(
                    request.back or address_of(target), request.locale.text("exclusion_saved")
                )
    for id in only or ():
        if any(f" {id} has never used " in f" {one}" for one in form.errors.values()):
            form.errors.clear()
            form.refuse("subscriptions", "never_used", subscription=request.name_subscription(id))
    return _render(request, target, [], review=review, planned=planned)


@SCREEN.post("/{target}/withdraw-exclusion", Role.OPERATIONS)
def withdraw(request: StaffRequest, target: str) -> Response:
    """Withdraws an exclusion of downtime. Staff first confirm a preview of the credits that this restores."""
    form, id = request.form, request.form.values.get("exclusion")
    stated = (one for one in request.status.call(GET_TARGET, target).exclusions if not one.withdrawn_at)
    if (one := next((one for one in stated if one.exclusion == id), None)) is None:
        return request.redirect(address_of(target))
    review = review_change(request, exclusion_event(target, one, request.now, withdraws=True), id)
    if form.values.get("confirmed") == review.digest:
        with form.sending():
            request.status.call(WITHDRAW_EXCLUSION, target, one.exclusion)
            return request.redirect(address_of(target), request.locale.text("exclusion_withdrawn"))
    return render_interval(request, "withdraw_exclusion.html", target, review=review, exclusion=one)


def _render(
    request: RequestContext, target: str, chosen: list[str], *times: str, **values: object
) -> Response:
    clauses = (one for version in request.status.call(LIST_TERMS) for one in version.terms.get("clauses", ()))
    titles = sorted({Texts(**one["title"]).pick(request.profile.language) for one in clauses})
    dependents = read_dependents(request, [target]).get(target)
    ids = [one.subscription for one in dependents.subscriptions] if dependents else []
    values |= {"clauses": [(one, one) for one in titles], "dependents": ids}
    return render_interval(request, "exclude.html", target, *times, chosen=chosen, **values)
