"""Write the next terms: see what they would have cost last year, and publish them."""

from __future__ import annotations

from datetime import date, timedelta
from itertools import count
from typing import Any

import msgspec
from fastapi.responses import Response
from msgspec import Struct

from services.console.people import Role
from services.console.screens.terms.screen import SCREEN
from services.console.screens.terms.terms_fields import TIERS_MOST, WEEKDAYS, read_terms, write_fields
from services.console.screens.terms.versions import SEVERITIES
from services.console.staff_request import RequestContext, StaffRequest
from services.console.terms_comparisons import ComparisonTask, TermsComparisons
from services.sla.audit.terms_comparison import Comparison
from shared.api_client import RequestRefused
from shared.calendar import add_months, local_date, month_of
from shared.codec import Undecodable, decode_event
from shared.events import TermsPublished
from shared.money import format_amount
from shared.time import format_instant

PUBLISHERS = (Role.OPERATIONS, Role.BILLING)
_WAIT_S = 1.0
"""How long a request for the result of a comparison waits. The browser asks again."""


class Sum(Struct):
    """What a month or a year cost: credits as they were and as they would have been, in hundredths, and
    missed deadlines."""

    currency: str
    month: date | None = None
    credits: int = 0
    credits_with_terms: int = 0
    missed: int = 0
    missed_with_terms: int = 0


@SCREEN.get("/new")
def begin(request: StaffRequest, like: str = "") -> Response:
    """A form that begins with the terms in force, or with the version `like`."""
    return _render(request, like=like)


@SCREEN.post("/new", *PUBLISHERS)
def submit(request: StaffRequest) -> Response:
    """Publishes the terms, or compares them with those that there were."""
    form, every = request.form, request.status.get("/terms", rejected=True)
    versions = [one for one in every if one["state"] != "rejected"]
    effective_on = form.day("effective_on")
    body: dict[str, Any] = {
        "version": _name_version(every, str(effective_on)),
        "effective_on": str(effective_on),
        "major": "major" in form.values,
        "terms": read_terms(form, versions[0]["terms"]["zone"]),
    }
    is_draft = form.values.get("then") == "compare"
    replaces = ""
    if effective_on is not None:
        replaces = _check_date(request, versions, effective_on, may_replace=is_draft)
    if form.errors:
        return _render(request, replaces=replaces)
    if is_draft:
        draft = msgspec.json.encode(body).decode()
        response = _render(request, draft=draft, task=_compare(request, draft, again=True))
        response.headers["Garant-Draft"] = "keep"
        return response
    with form.sending():
        published = request.status.post("/terms", body, key=form.key)
        if published["state"] == "rejected":
            return request.redirect(f"/terms/versions/{body['version']}?rejected=true")
        day = request.locale.day(date.fromisoformat(body["effective_on"]))
        notice = "published_not_judged" if published.get("verdict") == "not judged yet" else "published"
        return request.redirect("/terms", request.locale.text(notice, day=day))
    return _render(request)


@SCREEN.post("/comparison", *PUBLISHERS)
def show_comparison(request: StaffRequest) -> Response:
    """How far the comparison of a draft is, or its result."""
    draft = request.form.values.get("draft", "")
    return request.render("comparison.html", 200, **_comparison_values(draft, _compare(request, draft)))


def _render(
    request: RequestContext,
    like: str = "",
    replaces: str = "",
    draft: str = "",
    task: ComparisonTask | None = None,
) -> Response:
    versions: list[dict[str, Any]] = request.status.get("/terms")
    in_force = next(one for one in versions if one["state"] == "in force")
    start = next((one for one in versions if one["version"] == like), in_force)
    return request.render(
        "draft.html",
        fields=write_fields(start["terms"]),
        replaces=replaces,
        suggested=_next_quarter(local_date(request.now, request.zone)),
        weekdays=list(zip(WEEKDAYS, request.locale.translations["weekdays"], strict=True)),
        severities=SEVERITIES,
        tiers=range(1, TIERS_MOST + 1),
        **_comparison_values(draft, task),
    )


def _next_quarter(today: date) -> date:
    """The first day of a quarter that leaves customers a month to read."""
    first = add_months(month_of(today), 2)
    return add_months(first, (1 - first.month) % 3)


def _name_version(versions: list[dict[str, Any]], day: str) -> str:
    """The date of the terms; with a number where there are terms for that date already."""
    names = {one["version"] for one in versions}
    candidates = (day if number == 1 else f"{day}-{number}" for number in count(1))
    return next(name for name in candidates if name not in names)


def _check_date(
    request: RequestContext, versions: list[dict[str, Any]], effective_on: date, *, may_replace: bool
) -> str:
    """Only the first terms that are published may begin today or earlier. Where a colleague has published
    others for the same date, one has to say again that these are to replace them. Returns their name."""
    form = request.form
    if effective_on <= local_date(request.now, request.zone) and len(versions) > 1:
        form.refuse("effective_on", "too_early")
    known = next((one for one in versions if one["effective_on"] == str(effective_on)), None)
    if known is None or may_replace or form.values.get("replaces") == known["version"]:
        return form.values.get("replaces", "")
    published_at = known["published_at"] or format_instant(request.now)
    form.refuse("effective_on", "date_taken", **request.who_and_when(known["author"], published_at))
    return str(known["version"])


def _compare(request: RequestContext, draft: str, *, again: bool = False) -> ComparisonTask:
    comparisons: TermsComparisons = request.request.app.state.comparisons
    try:
        event = decode_event(msgspec.json.encode({"type": "TermsPublished", **msgspec.json.decode(draft)}))
    except (Undecodable, msgspec.DecodeError, TypeError) as error:
        raise RequestRefused(str(error)) from None
    assert isinstance(event, TermsPublished)  # noqa: S101 - its type says so
    return comparisons.compare(event, _WAIT_S, again=again)


def _comparison_values(draft: str, task: ComparisonTask | None) -> dict[str, Any]:
    months = _sum_by_month(task.found) if task else []
    return {
        "draft": draft,
        "task": task,
        "months": months,
        "years": _sum_years(months),
        "amount": format_amount,
    }


def _sum_by_month(comparisons: list[Comparison]) -> list[Sum]:
    """The last twelve months in which anything was credited or missed, the newest first."""
    since = f"{date.today() - timedelta(days=365):%Y-%m}"  # noqa: DTZ011 - a day more or less does not matter
    sums: dict[tuple[str, str], Sum] = {}
    for one in comparisons:
        if one.month < since:
            continue
        month = date.fromisoformat(f"{one.month}-01")
        of_month = sums.setdefault((one.month, one.currency), Sum(one.currency, month))
        _add(of_month, one.before.credits, one.after.credits, one.before.missed, one.after.missed)
    return [sums[key] for key in sorted(sums, reverse=True)]


def _sum_years(months: list[Sum]) -> list[Sum]:
    """The sum of each currency."""
    sums: dict[str, Sum] = {}
    for one in months:
        year = sums.setdefault(one.currency, Sum(one.currency))
        _add(year, one.credits, one.credits_with_terms, one.missed, one.missed_with_terms)
    return list(sums.values())


def _add(total: Sum, credits: int, credits_with_terms: int, missed: int, missed_with_terms: int) -> None:
    total.credits += credits
    total.credits_with_terms += credits_with_terms
    total.missed += missed
    total.missed_with_terms += missed_with_terms
