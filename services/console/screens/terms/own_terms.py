"""Gives one customer a plan of their own. Billing assigns only published plans, so this takes two steps.

First, a version with the plan is published. Then billing moves the subscriptions in its `plan_changes` to the
plan. Until then, the Terms screen shows a notice, and the email that announces the new terms is held back.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from datetime import date
from itertools import count

import msgspec
from fastapi.responses import Response
from msgspec.structs import replace

from garant.choices import Role
from garant.client import RequestRefused
from garant.client.billing.subscriptions import (
    CHANGE_SUBSCRIPTION,
    GET_SUBSCRIPTION,
    LIST_SUBSCRIPTION_EVENTS,
    LIST_SUBSCRIPTIONS,
    SubscriptionResponse,
)
from garant.client.status.terms import LIST_TERMS, TermsResponse
from garant.events import TermsPublished
from garant.terms import Plan
from services.console.access.errors import RoleMissing
from services.console.screens.terms.screen import SCREEN
from services.console.screens.terms.terms_fields import PLANS_MOST, write_fields
from services.console.staff.request import RequestContext, StaffRequest
from shared.calendar import add_months, month_of, period_containing
from shared.pages.forms import describe_refusal
from shared.terms.drafts.preview import plan_on, terms_in
from shared.terms.plans import OWN_PLAN_PREFIX
from shared.web.refusals import ignore_refusal

_PAUSES_S = (0.2, 0.5, 1, 3)
"""The pauses between attempts to assign a plan that billing has not read from Kafka yet."""


def begin_own_terms(request: RequestContext, account: str) -> str:
    """Fills the terms form for editing the customer's own plan. A customer without one starts from a copy of
    their current terms. Returns "" on success, or else the translation key of an error message."""
    latest = request.status.call(LIST_TERMS)[0]  # starting from an earlier version would undo the latest
    if latest.effective_on is None:
        return "own_needs_terms"
    if not request.person.has(Role.BILLING):
        return "own_needs_role"
    day, terms = max(latest.effective_on, add_months(month_of(request.today), 1)), terms_in(latest)
    if not (current := [plan_on(one, day) for one in _list_running(request, account, day)]):
        return "own_needs_subscription"
    # Events are never erased, so the plan is named for the account and not for the customer.
    names = (OWN_PLAN_PREFIX + account[:180] + (f" ({number})" if number > 1 else "") for number in count(1))
    name = next(one for one in names if one in current or one not in terms.plans)
    copy = Plan(*(getattr(terms.for_plan(current[0]), section) for section in Plan.__struct_fields__))
    plans = terms.plans | {name: terms.plans.get(name, copy)}
    if len(plans) > PLANS_MOST:
        return "too_many_plans"
    own = {"own_account": account, "own_plan": name, "effective_on": str(day)}
    request.form.values = write_fields(msgspec.to_builtins(replace(terms, plans=plans)), name) | own
    return ""


def read_plan_changes(request: RequestContext, day: date, latest: TermsResponse) -> dict[str, str]:
    """Returns the new plan by subscription. Adds a form error if the subscriptions cannot move on `day`."""
    form, plan = request.form, request.form.values.get("own_plan", "")
    if day < latest.first_day:
        form.refuse("effective_on", "own_too_early", day=request.locale.day(latest.first_day))
    if not (running := _list_running(request, form.values["own_account"], day)):
        form.refuse("effective_on", "own_needs_subscription")
    return {one.subscription: plan for one in running if plan_on(one, day) != plan}


def describe_moves(request: RequestContext, terms: TermsPublished) -> Iterator[str]:
    """Yields the review's notes on each subscription that moves to a new plan. One of the notes warns if an
    already scheduled change would undo the move."""
    locale, day, old_plans = request.locale, terms.effective_on, set()
    for id, plan in (terms.plan_changes or {}).items():
        one = request.billing.call(GET_SUBSCRIPTION, id)
        name, old = request.customers.name(one.account), plan_on(one, day)
        yield locale.text("own_moves", name=name, id=id, old=old or locale.text("base_terms"), plan=plan)
        old_plans.add(old)
        if later := [
            each.effective_on for each in one.coming if each.effective_on > day and each.plan != old
        ]:
            yield locale.text("own_until_change", id=id, day=locale.day(later[0]))
        uptime = terms.terms.for_plan(old).uptime
        period = period_containing(day, uptime.period if uptime else "month")
        if max(period.first, one.starts_on) < day:
            yield locale.text("own_next_period", id=id, day=locale.day(period.end))
    if len(old_plans) > 1:
        yield locale.text("own_merges_plans")


def list_unmoved(request: RequestContext, version: TermsResponse) -> Iterator[SubscriptionResponse]:
    """The running subscriptions that `version` assigns a new plan, but that billing never moved to it."""
    for id, plan in version.plan_changes.items():
        with ignore_refusal(404):
            one = request.billing.call(GET_SUBSCRIPTION, id)
            history = request.billing.read_all(LIST_SUBSCRIPTION_EVENTS, account=one.account, subscription=id)
            is_running = (one.ends_on or date.max) > version.first_day
            if is_running and all(each.event.get("plan") != plan for each in history):
                yield one


def move_subscriptions(request: RequestContext, version: TermsResponse, notice: str) -> Response:
    """Applies a version's `plan_changes`, and redirects to the Terms screen with `notice` or the failure."""
    for pause_s in (0, *_PAUSES_S):
        time.sleep(pause_s)
        try:
            for one in list_unmoved(request, version):
                day, plan = max(version.first_day, one.starts_on), version.plan_changes[one.subscription]
                body = {"effective_on": str(day), "plan": plan}
                request.billing.call(CHANGE_SUBSCRIPTION, one.subscription, body=body)
            return request.redirect("/terms", notice)
        except RequestRefused as refusal:
            reason = describe_refusal(refusal, request.locale)[:300]
            if "plan" not in refusal.fields:
                break
    return request.redirect("/terms", request.locale.text("own_failed", reason=reason))


@SCREEN.post("/assign", Role.BILLING)
def assign_plans(request: StaffRequest) -> Response:
    """Retries moving a published version's subscriptions to their new plan, after a failure."""
    for version in request.status.call(LIST_TERMS):
        if version.version == request.form.values.get("version"):
            return move_subscriptions(request, version, request.locale.text("own_assigned"))
    return request.redirect("/terms")


def _list_running(request: RequestContext, account: str, day: date) -> list[SubscriptionResponse]:
    if not request.person.has(Role.BILLING):  # operations may publish terms, but not change subscriptions
        raise RoleMissing((Role.BILLING,))
    every = request.billing.read_all(LIST_SUBSCRIPTIONS, account=account)
    return [one for one in every if (one.ends_on or date.max) > max(day, one.starts_on)]
