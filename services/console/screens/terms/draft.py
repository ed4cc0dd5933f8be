"""The pages that draft new terms, show what they would have cost in the past, and publish them."""

from __future__ import annotations

import secrets
from contextlib import suppress
from datetime import date
from functools import partial
from itertools import count
from typing import Any

import msgspec
from fastapi.responses import Response
from msgspec import Struct

from garant.client import RequestRefused
from garant.client.status.previews import COMPARE_TERMS
from garant.client.status.terms import LIST_TERMS, PUBLISH_TERMS, TermsResponse
from garant.errors import OperatorError
from garant.events import TermsPublished
from garant.money import format_amount
from garant.terms import BUILT_IN_VERSION, WEEKDAYS
from services.console.screens.terms.controls import CONTROLS
from services.console.screens.terms.customer_page import fetch_customer_page
from services.console.screens.terms.field_values import ZONE, read_field
from services.console.screens.terms.findings import (
    check_open_part,
    group_warnings,
    show_mistakes,
    show_refusal,
)
from services.console.screens.terms.first_terms import drop_upgrade_warning, read_first_terms
from services.console.screens.terms.holiday_picker import add_public_holidays, suggest_regions
from services.console.screens.terms.own_terms import (
    begin_own_terms,
    describe_moves,
    move_subscriptions,
    read_plan_changes,
)
from services.console.screens.terms.plan_switch import go_to_other_part, show_part, wants_other_part
from services.console.screens.terms.review import describe_changes, describe_rows, fingerprint
from services.console.screens.terms.screen import PUBLISHERS, SCREEN
from services.console.screens.terms.section_fields import SEVERITIES
from services.console.screens.terms.subscription_checks import is_plan_in_use, is_zone_fixed
from services.console.screens.terms.terms_fields import (
    PLANS_MOST,
    find_open_plan,
    list_hidden_fields,
    name_open_plan,
    read_base,
    read_followed,
    read_plans,
    read_terms,
    write_fields,
)
from services.console.screens.terms.word_fields import list_word_inputs
from services.console.screens.terms.wording import describe_differences, describe_followable, name_plans
from services.console.staff.request import RequestContext, StaffRequest
from shared.calendar import add_months, list_zones, local_date, month_of
from shared.previews.comparison import Comparison, ComparisonProgress, sum_optional_figures
from shared.terms.credit_periods import read_period
from shared.terms.drafts.draft_json import DraftInvalid, read_draft
from shared.terms.drafts.preview import Preview, check_terms, preview_terms, request_body
from shared.terms.drafts.shapes import SHAPES, shape_terms
from shared.terms.fields.descriptions import WORD_KEYS
from shared.terms.fields.lookup import all_fields
from shared.terms.versions import no_terms
from shared.terms.wording.describe import list_added_sentences
from shared.user_input.dates import read_range_end
from shared.user_input.errors import UnreadableValue
from shared.user_input.terms_values import read_day

_NAMED_MOST = 200
_ROW_BUTTONS = {field.item for field in all_fields() if field.item}
_NOT_TYPED = ("form", "sent", "key", "then", "shown", "page_plan")


class Sum(Struct):
    """Compares a month's or a range's real credits and missed deadlines with those under the draft terms (the
    `_with_terms` fields). Credits are in hundredths of `currency`."""

    currency: str
    month: date | None = None
    credits: int = 0
    credits_with_terms: int = 0
    missed: int = 0
    missed_with_terms: int = 0
    optional: list[tuple[str, int, int]] = []
    """For a range: extra totals such as `late_credits`, each as (name, real total, total under the draft)."""


@SCREEN.get("/new")
def begin(request: StaffRequest, like: str = "", shape: str = "", account: str = "") -> Response:
    """Shows the form for new terms, starting from the terms in force, the version `like`, or the preset
    `shape`. With an `account`, the form gives that customer their own terms."""
    if account and (obstacle := begin_own_terms(request, account)):
        return request.redirect("/terms", request.locale.text(obstacle, most=PLANS_MOST))
    return _render(request, like=like, shape=shape)


@SCREEN.post("/new", *PUBLISHERS)
def submit(request: StaffRequest) -> Response:
    """Handles each button of the terms form: adds public holidays or a row, switches to another plan,
    compares the draft with the past, shows it for review, or publishes the reviewed draft."""
    form, then = request.form, request.form.values.get("then", "")
    if then == "edit" or then in _ROW_BUTTONS or then in SHAPES:
        return _render(request, shape=then)
    has_region = form.values.get("region", "").strip() and form.values.get("has-support", "own") == "own"
    if then == "holidays" or has_region:  # also for Enter in that field
        today, home = request.today, request.profile.country or "CH"
        return _render(request, added=add_public_holidays(form, today, request.locale.language, home))
    with form.sending():
        if then != "remove_plan":
            check_open_part(form, request.locale)
        if not wants_other_part(form):
            return _check_draft(request, then) or _render(request)
        go_to_other_part(form)
    return _render(request)


def _check_draft(request: RequestContext, then: str) -> Response | None:
    """Validates the draft, then compares, reviews or publishes it. Returns None if the form has errors."""
    form, every = request.form, request.status.call(LIST_TERMS, rejected=True)
    versions = [one for one in every if one.state != "rejected"]
    zone, first = versions[0].zone, read_first_terms(request, versions)
    if first and "zone" in form.values:
        zone = read_field(form, "zone", ZONE)
    effective_on, typed = form.read("effective_on", read_day), read_terms(form, zone)
    today = request.today
    if effective_on is not None and effective_on <= today and not first:
        form.refuse("effective_on", "too_early")
    is_empty = first is not None and first.is_empty
    if first and first.needs_answer(effective_on) and not then.startswith("compare"):
        form.choice("built_in_applied", ("yes", "no"))
    body: dict[str, Any] = {"only_affected": form.values.get("major") == "affected"}
    if effective_on and form.values.get("own_account"):
        body["plan_changes"] = read_plan_changes(request, effective_on, versions[0])
    days = _read_range(request) if then.startswith("compare") else {}
    if form.errors:
        return None
    version = _name_version(every, str(effective_on))
    body |= {"version": version, "effective_on": str(effective_on), "major": bool(form.values.get("major"))}
    if first:  # nobody has promised the built-in terms to older customers who are imported later
        answer = form.values.get("built_in_applied")
        body["built_in_applied"] = answer == "yes" if answer else bool(first.is_kept)
    try:
        terms = read_draft(body | {"terms": typed})
        draft = msgspec.json.encode(request_body(terms)).decode()
        if then in ("compare", "compare_plan"):
            plan = name_open_plan(form.values, typed) if then == "compare_plan" else None
            return _render(request, comparison=_compare(request, draft, plan, days))
        check_terms(terms, request.status)
    except DraftInvalid as error:
        show_mistakes(form, typed, error.mistakes, request.locale)
        return None
    except RequestRefused as refusal:
        if not show_refusal(form, typed, refusal):
            raise
        return None
    today = local_date(request.now, zone)
    preview = preview_terms(terms, today, request.status, request.billing, request.support)
    if then == "publish" and form.values.get("shown") == fingerprint(terms, preview):
        return _publish(request, terms)
    return _render_review(request, draft, preview, is_empty=is_empty)


@SCREEN.post("/page", *PUBLISHERS, is_routine=True)
def show_customer_page(request: StaffRequest) -> Response:
    """The SLA page of a draft, for the plan that was chosen in the review."""
    values = request.form.values
    page = fetch_customer_page(request, _decode(values.get("draft", "")), values.get("page_plan", ""))
    return request.render("status-page/preview.html", 200, page=page)


@SCREEN.post("/comparison", *PUBLISHERS, is_routine=True)
def show_comparison(request: StaffRequest, asked_at: int = 0) -> Response:
    """Shows the progress or the result of comparing a draft with the past."""
    values = request.form.values
    draft, plan = values.get("draft", ""), values.get("plan") or None
    days = {end: values[end] for end in ("from", "to") if values.get(end)}
    return request.render("comparison.html", 200, **_compare(request, draft, plan, days, asked_at))


def _read_range(request: RequestContext) -> dict[str, str]:
    """Reads the days to compare, as the fields `from` and `to` of the request to the status service."""
    first = request.form.read("compare_from", read_range_end, required=False)
    last = request.form.read("compare_to", partial(read_range_end, is_last=True), required=False)
    if first and last and last < first:
        request.form.refuse("compare_to", "before_first_day")
    return {end: str(day) for end, day in (("from", first), ("to", last)) if day}


def _year_ago(request: RequestContext) -> str:
    return str(add_months(month_of(request.today), -12))


def _publish(request: RequestContext, terms: TermsPublished) -> Response:
    published = request.status.call(PUBLISH_TERMS, body=request_body(terms), key=request.form.key)
    if published.state == "rejected":
        return request.redirect(f"/terms/versions/{terms.version}?rejected=true")
    day = request.locale.day(terms.effective_on)
    notice = "published_not_judged" if published.verdict == "not judged yet" else "published"
    return move_subscriptions(request, published, request.locale.text(notice, day=day))


def _render(
    request: RequestContext,
    like: str = "",
    shape: str = "",
    comparison: dict[str, Any] | None = None,
    added: tuple[str, int] | None = None,
) -> Response:
    versions = request.status.call(LIST_TERMS)
    in_force = next(one for one in versions if one.state == "in force")
    if in_force.version == no_terms(request.zone).version:
        in_force = versions[0]  # the first terms are published but not in force yet
    start = next((one for one in versions if one.version == like), in_force).terms
    first = read_first_terms(request, versions)
    can_choose_zone = bool(first) and ("zone" in request.form.values or not is_zone_fixed(request.status))
    if first and first.is_empty and not (shape or request.form.values):
        shape = "simple"
    if shape in SHAPES or can_choose_zone:
        usual = shape_terms(shape if shape in SHAPES else "built-in", currency=request.profile.currency)
        start = {key: start.get(key) for key in WORD_KEYS} | msgspec.to_builtins(usual)
    if shape in SHAPES and request.form.values:
        show_part(request.form, start, None)
    spare = shape_terms("built-in", currency=request.profile.currency)
    fields = request.form.values or write_fields(start, spare=spare)
    plan, plans = find_open_plan(fields), read_plans(fields)
    typed_day, suggested = None, _next_quarter(request.today)
    with suppress(UnreadableValue):
        typed_day = read_day(fields.get("effective_on", ""))
    day = typed_day or suggested
    base = {} if plan is None else read_base(fields)
    followed = read_followed(fields, {"plans": plans})
    response = request.render(
        "draft.html",
        fields=fields,
        hidden=list_hidden_fields(fields),
        controls=CONTROLS,
        first=first,
        asks_built_in=first
        and (first.is_kept or first.needs_answer(typed_day) or fields.get("built_in_applied")),
        shapes=list(SHAPES) if first else [],
        shape=shape,
        zone=(can_choose_zone and request.profile.zone) or versions[0].zone,
        zones=list_zones(),
        can_choose_zone=can_choose_zone,
        plan=plan,
        is_plan_in_use=plan is not None and is_plan_in_use(request.status, versions, plan, day),
        plans={
            name: describe_differences(one, request.locale, followed.get(name)) for name, one in plans.items()
        },
        suggested=(first.oldest or "") if first else suggested,
        weekdays=list(zip(WEEKDAYS, request.locale.translations["weekdays"], strict=True)),
        severities=SEVERITIES,
        base_values=describe_followable(base.get("support"), request.locale),
        regions=suggest_regions(request.locale.language, request.profile.country or "CH"),
        added=added,
        year_ago=_year_ago(request),
        **list_word_inputs(fields, request.profile),
        **(comparison or _list_results("", None)),
    )
    response.headers["Garant-Draft"] = "keep"
    return response


def _render_review(request: RequestContext, draft: str, preview: Preview, *, is_empty: bool) -> Response:
    terms, old, customers = _decode(draft), preview.old, preview.customers or []
    named = sorted(customers, key=lambda one: bool(one.addresses))[:_NAMED_MOST]
    request.customers.read_names(one.account for one in named)
    warnings = drop_upgrade_warning(request, preview.warnings)
    # Terms that begin in the past change credits at once.
    changes_credits, days = preview.is_retroactive and not is_empty, {"from": _year_ago(request)}
    return request.render(
        "review.html",
        page=fetch_customer_page(request, terms, request.form.values.get("own_plan", "")),
        is_empty=is_empty,
        has_old_terms=terms.built_in_applied or not preview.is_first,
        terms=terms,
        moves=list(describe_moves(request, terms)),
        preview=preview,
        sections=describe_rows(preview, request.locale),
        changes=describe_changes(preview, request.locale),
        name_plans=name_plans,
        added=list_added_sentences(terms.terms, request.locale.language),
        warnings=group_warnings(warnings, request.locale),
        customers=named,
        waiting=sum(not one.addresses for one in customers),
        replaced=request.who_and_when(old.author, old.published_at or request.now),
        following_day=preview.following and request.locale.day(preview.following.first_day),
        typed={name: value for name, value in request.form.values.items() if name not in _NOT_TYPED},
        fingerprint=fingerprint(terms, preview),
        is_outdated="shown" in request.form.values,
        **(_compare(request, draft, None, days) if changes_credits else _list_results(draft, None)),
    )


def _next_quarter(today: date) -> date:
    """The first day of the next quarter that leaves customers at least a month to read the new terms."""
    first = add_months(month_of(today), 2)
    return add_months(first, (1 - first.month) % 3)


def _name_version(versions: list[TermsResponse], day: str) -> str:
    """Returns a free version name: `day`, with a number appended if that name is taken."""
    names = {BUILT_IN_VERSION, *(one.version for one in versions)}
    candidates = (day if number == 1 else f"{day}-{number}" for number in count(1))
    return next(name for name in candidates if name not in names)


def _compare(
    request: RequestContext, draft: str, plan: str | None, days: dict[str, str], asked_at: int = 0
) -> dict[str, Any]:
    """Returns the template values of a comparison. `asked_at` (ms) is when it was first asked."""
    asked_at = min(asked_at or request.now, request.now)
    body = {"draft": request_body(_decode(draft)), "plan": plan, "waited_s": (request.now - asked_at) / 1000}
    try:
        task = msgspec.convert(request.status.call(COMPARE_TERMS, body=body | days), ComparisonProgress)
    except OperatorError as error:
        task = ComparisonProgress(is_done=True, problem=str(error))
    cut = [request.locale.calendar_period(*one) for one in map(read_period, task.cut_periods) if one]
    return _list_results(draft, task, plan) | {"asked_at": asked_at, "cut_periods": cut}


def _decode(draft: str) -> TermsPublished:
    try:
        return read_draft(msgspec.json.decode(draft, type=dict[str, Any]))
    except (DraftInvalid, msgspec.DecodeError) as error:
        raise RequestRefused(str(error)) from None


def _list_results(draft: str, task: ComparisonProgress | None, plan: str | None = None) -> dict[str, Any]:
    months = _sum_by_month(task.found) if task else []
    return {
        "draft": draft,
        "comparison_id": secrets.token_hex(4),
        "compared_plan": plan,
        "task": task,
        "months": months,
        "totals": _sum_by_currency(months, task.found if task else []),
        "amount": format_amount,
    }


def _sum_by_month(comparisons: list[Comparison]) -> list[Sum]:
    """Sums by month and currency, newest first. Only months with a credit or a missed deadline appear."""
    sums: dict[tuple[str, str], Sum] = {}
    for one in comparisons:
        month = date.fromisoformat(f"{one.month}-01")
        of_month = sums.setdefault((one.month, one.currency), Sum(one.currency, month))
        _add(of_month, one.before.credits, one.after.credits, one.before.missed, one.after.missed)
    return [sums[key] for key in sorted(sums, reverse=True)]


def _sum_by_currency(months: list[Sum], comparisons: list[Comparison]) -> list[Sum]:
    """Adds up the monthly sums, giving one total for each currency."""
    sums: dict[str, Sum] = {}
    for one in months:
        total = sums.setdefault(one.currency, Sum(one.currency))
        _add(total, one.credits, one.credits_with_terms, one.missed, one.missed_with_terms)
    for currency, total in sums.items():
        own = [each for each in comparisons if each.currency == currency]
        total.optional = list(sum_optional_figures(own))
    return list(sums.values())


def _add(total: Sum, credits: int, credits_with_terms: int, missed: int, missed_with_terms: int) -> None:
    total.credits += credits
    total.credits_with_terms += credits_with_terms
    total.missed += missed
    total.missed_with_terms += missed_with_terms
