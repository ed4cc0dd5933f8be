"""The pages that show each version of the terms in plain words."""

from __future__ import annotations

from datetime import date
from functools import partial

from fastapi.responses import Response
from msgspec import Struct

from garant.client.status.terms import LIST_TERMS, TermsResponse
from garant.client.support.setup import KEEP_TERMS
from garant.terms import BUILT_IN, BUILT_IN_VERSION, HolidayHours, Week
from services.console.screens.terms.first_terms import read_is_kept
from services.console.screens.terms.own_terms import list_unmoved
from services.console.screens.terms.screen import PUBLISHERS, SCREEN
from services.console.screens.terms.wording import (
    HEADINGS,
    describe_differences,
    describe_options,
    describe_value,
    describe_week,
    find_label,
)
from services.console.staff.request import RequestContext, StaffRequest
from shared.terms.drafts.own_words import compare_words
from shared.terms.drafts.preview import terms_in
from shared.terms.fields.kinds import describe_hours
from shared.terms.holidays import find_last_holiday, need_more_holidays
from shared.terms.versions import no_terms


class OpenDays(Struct, frozen=True):
    """Consecutive weekdays with the same support hours: "Monday to Friday", "08:00–17:00"."""

    days: str
    hours: str


@SCREEN.get()
def show_all(request: StaffRequest) -> Response:
    """Shows the terms in force, and lists the other versions."""
    versions = request.status.call(LIST_TERMS, rejected=True)
    return _render(request, versions, next(one for one in versions if one.state == "in force"))


@SCREEN.get("/versions/{version}")
def show(request: StaffRequest, version: str, rejected: bool = False) -> Response:
    """Shows one version of the terms. If several share the name, `rejected` selects the rejected one."""
    versions = request.status.call(LIST_TERMS, rejected=True)
    # A later version may have reused the name of a rejected one.
    named = [one for one in versions if one.version == version]
    found = next((one for one in named if (one.state == "rejected") == rejected), named[0] if named else None)
    return _render(request, versions, found) if found else request.redirect("/terms")


@SCREEN.post("/keep", *PUBLISHERS)
def keep(request: StaffRequest) -> Response:
    """Chooses the built-in terms, so that their credits are paid and their quota warnings are sent."""
    request.support.call(KEEP_TERMS)
    request.start(lambda: request.region)()  # makes billing copy the choice now
    request.announce("terms")
    return request.redirect("/terms", request.locale.text("built_in_kept"))


def _render(request: RequestContext, versions: list[TermsResponse], shown: TermsResponse) -> Response:
    names = ("not judged yet", "coming", "in force", "past", "rejected")
    # The time before the first terms, in which nothing was promised, is not a version to look at.
    listed = [one for one in versions if one.effective_on or one.version != no_terms(one.zone).version]
    groups = {name: [one for one in listed if _group_of(one) == name] for name in names}
    terms = terms_in(shown)
    since = next(one.first_day for one in versions if one.state == "in force")
    recent = [one for one in versions if one.first_day >= since and one.state != "rejected"]
    unmoved = request.unless_away(lambda: [(one, list(list_unmoved(request, one))) for one in recent])
    is_built_in = shown.effective_on is None and shown.version == BUILT_IN_VERSION
    return request.render(
        "versions.html",
        groups=groups,
        unmoved=[(one, None) for one in recent if one.plan_changes] if unmoved is None else unmoved,
        has_published_none=not any(one.effective_on and one.state != "rejected" for one in versions),
        is_unchosen=is_built_in and read_is_kept(request) is False,
        shown=shown,
        shown_group=_group_of(shown),
        terms=terms,
        has_built_in_zone=shown.zone == BUILT_IN.zone,
        headings=HEADINGS,
        words=[(find_label(at, request.locale)[1], text) for at, _, text in compare_words(BUILT_IN, terms)],
        describe=partial(describe_value, locale=request.locale),
        options=partial(describe_options, locale=request.locale),
        differences=partial(describe_differences, locale=request.locale),
        week=partial(_describe_week, request),
        holiday=partial(_describe_holiday, request),
        holidays_end=_describe_holidays_end(request, shown, groups["coming"]),
        day=request.locale.day,
    )


def _describe_holidays_end(
    request: RequestContext, shown: TermsResponse, coming: list[TermsResponse]
) -> dict[str | None, tuple[str, bool]]:
    """Returns (a text on when the listed holidays run out, whether it is time to publish more), by plan.
    Plans without their own support terms are left out. The key None stands for the base terms."""
    terms, next_terms = terms_in(shown), [(one.first_day, terms_in(one)) for one in coming]

    def describe(plan: str | None) -> tuple[str, bool]:
        if (last := find_last_holiday(terms, plan)) is None:
            return request.locale.text("no_holidays"), False
        is_due = shown.state == "in force" and need_more_holidays(last, plan, next_terms, request.today)
        text = "holidays_run_out" if is_due else "holidays_until"
        return request.locale.text(text, day=request.locale.day(last)), is_due

    supports = {None: terms.support} | {name: plan.support for name, plan in terms.plans.items()}
    return {plan: describe(plan) for plan, support in supports.items() if support}


def _group_of(version: TermsResponse) -> str:
    return "not judged yet" if version.verdict == "not judged yet" else version.state


def _describe_week(request: RequestContext, week: Week) -> list[OpenDays]:
    return [OpenDays(*one) for one in describe_week(week, request.locale)]


def _describe_holiday(request: RequestContext, holiday: date | HolidayHours) -> str:
    if isinstance(holiday, date):
        return request.locale.short_day(holiday)
    return f"{request.locale.short_day(holiday.date)}: {describe_hours(holiday.hours, request.locale)}"
