"""Starts, changes and cancels subscriptions."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import date
from functools import partial
from typing import Any

from fastapi.responses import Response

from garant.choices import LANGUAGES, TERM_MONTHS, Role
from garant.client import RequestRefused
from garant.client.billing.customers import PUT_CUSTOMER
from garant.client.billing.invoices import GET_NEXT_INVOICE, InvoiceResponse
from garant.client.billing.seller import GET_CURRENCIES
from garant.client.billing.subscriptions import (
    CANCEL_SUBSCRIPTION,
    CHANGE_BILLING_PERIOD,
    CHANGE_SUBSCRIPTION,
    CHECK_CANCELLATION,
    CHECK_CHANGE,
    GET_SUBSCRIPTION,
    LIST_SUBSCRIPTION_EVENTS,
    LIST_SUBSCRIPTIONS,
    SET_PRODUCT,
    START_SUBSCRIPTION,
    WITHDRAW_CANCELLATION,
    BillingPeriodChange,
    SubscriptionEventResponse,
    SubscriptionResponse,
)
from garant.client.endpoint import Endpoint
from garant.client.status.expected_credits import fetch_expected_total
from garant.errors import OperatorError
from garant.events import Event, SubscriptionCancelled
from garant.events.codec import decode_event, encode
from garant.money import format_amount, parse_amount
from services.console.screens.customers.late_invoices import read_invoices_to_void, void_invoices
from services.console.screens.customers.new_ids import propose_subscription, read_ids, refuse_account
from services.console.screens.customers.screen import LANGUAGE_CHOICES, SCREEN, address_of, comes_from_stripe
from services.console.screens.customers.target_picker import TargetPicker
from services.console.staff.conditions import read_conditions
from services.console.staff.request import RequestContext, StaffRequest
from shared.calendar import month_of
from shared.pages.form_merge import merge_ids
from shared.pages.forms import name_choices
from shared.previews.credit_preview import CreditPreview
from shared.previews.fetch_preview import fetch_preview
from shared.targets.default_target import choose_default_target, needs_target
from shared.terms.drafts.quota_currency import fetch_quota_mismatch
from shared.terms.plan_names import fetch_plans
from shared.user_input.period_prices import convert_price, is_far_from
from shared.web.refusals import ignore_refusal

DEPLOYMENTS = ("cloud", "on-premises")
_LONGEST_GAP_DAYS = 62
_TERMS = tuple(TERM_MONTHS)
_CURRENCIES = ("CHF", "EUR", "USD", "GBP")
_PRICE_LIMIT = 10**14
"""The exclusive upper limit of a price, in hundredths. Billing accepts twelve digits before the point."""
_SUSPICIOUS_FACTOR = 5
"""A price change by this factor or more needs confirmation: a digit may be missing or extra."""


@SCREEN.get("/subscriptions/new")
def new(request: StaffRequest, account: str = "") -> Response:
    """The form for a new customer, or for one more subscription of `account`."""
    return _render_start(request, account, TargetPicker(request))


def _render_start(request: RequestContext, account: str, picker: TargetPicker, owner: str = "") -> Response:
    """Renders the new subscription form. `owner` is the account that already has the typed id or name."""
    found = request.billing.call(GET_CURRENCIES)
    currencies = [(one, one) for one in dict.fromkeys((found.currency, *found.in_use, *_CURRENCIES)) if one]
    return request.render(
        "start.html",
        account=account or request.form.values.get("account", ""),
        is_known=bool(account),
        today=request.today,
        deployments=name_deployments(request),
        terms=name_choices(request.locale, "term", _TERMS),
        currencies=currencies if found.currency else [("", "–"), *currencies],
        currency=found.currency or "",
        plans=name_plans(request),
        language_choices=LANGUAGE_CHOICES,
        picker=picker,
        owner=owner,
        proposed=propose_subscription(request, account or owner) if account or owner else "",
    )


@SCREEN.post("/subscriptions/new", Role.BILLING)
def start(request: StaffRequest, account: str = "") -> Response:
    """Starts a subscription, and creates its customer unless `account` names an existing one."""
    form, picker = request.form, TargetPicker(request)
    if joined := form.values.get("join"):  # the person meant the existing customer with this id
        account, form.values = joined, {**form.values, "account": joined}
    currency = form.currency("currency")
    id, subscription, owner = read_ids(request, is_new_customer=not account)
    body: dict[str, Any] = {
        "account": id,
        "subscription": subscription,
        "deployment": form.choice("deployment", DEPLOYMENTS),
        "targets": picker.read(),
        "price": read_price(request, currency),
        "currency": currency,
        "term": form.choice("term", _TERMS),
        "starts_on": str(form.day("starts_on")),
        "language": form.choice("language", LANGUAGES),
        "plan": form.values.get("plan") or None,
        "product": form.line("product", 100, required=False) or None,
    }
    if not body["targets"] and not form.errors:
        body["targets"] = _choose_target(request, body, picker)
    _question_quota(request, body, body["starts_on"])
    if account and not form.errors:
        _question_gap(request, account, date.fromisoformat(body["starts_on"]))
    if not form.errors:
        with form.sending():
            try:
                request.billing.call(START_SUBSCRIPTION, body=body, key=form.key)
                is_named = request.customers.name(id) != id
                if not is_named and not account and (name := form.values["name"]):
                    with suppress(RequestRefused):  # the next page asks for it again
                        request.billing.call(PUT_CUSTOMER, id, body={"name": name})
                address = address_of(id) + ("" if is_named else "/address")
                return request.redirect(address, request.locale.text("started"))
            except RequestRefused as refusal:
                if "plan" in refusal.fields:
                    form.refuse("plan", "plan_missing")
                    return _render_start(request, account, picker)
                if refusal.status != 409 or form.key in str(refusal):
                    raise
                if account or form.values.get("subscription"):
                    form.refuse("subscription", "subscription_exists")
                if not account and request.billing.call(GET_SUBSCRIPTION, subscription).account == id:
                    owner = id
                    refuse_account(request, owner)
                elif not form.errors:
                    raise
    return _render_start(request, account, picker, owner)


def _choose_target(request: RequestContext, start: dict[str, Any], picker: TargetPicker) -> list[str]:
    """Returns the targets of a subscription that names none. If it needs a target, that is the only public
    target. Failing that, the person must pick a target or confirm that there is none."""
    with ignore_refusal(422):  # starting reports a plan that the terms lack
        if needs_target(request.billing, start, request.now):
            if target := choose_default_target(picker.offered):
                return [target]
            request.form.ask("no_targets", "yes", "no_targets_question")
            if "no_targets" in request.form.errors:  # the form has no such field
                request.form.errors["targets"] = request.form.errors.pop("no_targets")
    return []


@SCREEN.get("/subscriptions/{subscription}/change")
def show_change(request: StaffRequest, subscription: str) -> Response:
    """Shows the form that changes a subscription's price, deployment, targets or plan."""
    details = _read_shown(request, subscription)
    return _render_change(request, subscription, TargetPicker(request, details.targets))


def _read_shown(request: RequestContext, subscription: str) -> SubscriptionResponse:
    """Returns the subscription as of today, or as of the date in the query parameter `on`. A correction of
    the past must not start from today's price and targets."""
    return request.billing.call(
        GET_SUBSCRIPTION, subscription, on=request.request.query_params.get("on") or None
    )


def _render_change(
    request: RequestContext, subscription: str, picker: TargetPicker, **preview: Any
) -> Response:
    return _render(
        request,
        "change.html",
        subscription,
        deployments=name_deployments(request),
        picker=picker,
        on=request.request.query_params.get("on"),
        name_plans=partial(name_plans, request),
        month=month_of(request.today),
        **preview,
    )


@SCREEN.post("/subscriptions/{subscription}/change", Role.BILLING)
def change(request: StaffRequest, subscription: str) -> Response:
    """Saves the fields that the person edited, effective from the chosen date. The person can also change
    just the date, to make the displayed values apply from then. The `preview` button saves nothing, and shows
    the resulting credits."""
    form, before = request.form, _read_shown(request, subscription)
    effective_on = _day_after_start(request, "effective_on", before)
    picker, price = TargetPicker(request, before.targets), read_price(request, before.currency)
    typed = {"price": price, "deployment": form.choice("deployment", DEPLOYMENTS), "targets": picker.read()}
    if "plan" in form.values:
        typed["plan"] = form.values["plan"]
    if price is not None and "preview" not in form.values:
        _question_price(request, before, price)
    if not form.errors:
        on_that_day = request.billing.call(GET_SUBSCRIPTION, subscription, on=effective_on)
        if effective_on > str(request.today) and {*picker.picked} != {*before.targets}:
            # The form does not show the targets that an earlier change adds or removes by that day.
            typed["targets"] = merge_ids(before.targets, picker.picked, on_that_day.targets)
        differs = _find_changes(on_that_day, typed)
        body = _find_changes(before, differs) or differs
        if not body and _is_mismatched(request, subscription):
            body = {"price": price}  # the SLA service needs the price again
        if body.keys() & {"price", "plan"} and "preview" not in form.values:
            _question_quota(request, dict(on_that_day) | body, effective_on)
        dated: dict[str, Any] = {**body, "effective_on": effective_on}
        if body.get("targets") and not on_that_day.targets:
            dated["targets_from"] = _date_targets(request, before, dated)
        if "plan" in body and "preview" not in form.values:
            _question_promise(request, subscription, dated)
        since = effective_on if "plan" in body else dated.get("targets_from")
        if not body:
            form.refuse("", "nothing_changed")
        elif form.errors.keys() & {"targets", "targets_from", "targets_day"}:
            return _render_change(request, subscription, picker)
        elif "preview" in form.values:
            return _render_change(request, subscription, picker, **_preview(request, subscription, dated))
        elif since and since < str(request.today):
            preview = _preview(request, subscription, dated)
            _question_credits(request, preview.get("credits", CreditPreview()), before.currency)
            if form.errors:
                return _render_change(request, subscription, picker, **preview)
        if not form.errors and _record(request, before, CHANGE_SUBSCRIPTION, dated):
            return request.redirect(address_of(before.account), request.locale.text("changed"))
    return _render_change(request, subscription, picker)


def _is_mismatched(request: RequestContext, subscription: str) -> bool:
    found = (one for one in read_conditions(request.now) if one.name == "subscription_mismatched")
    return any(case.subject == subscription for one in found for case in one.cases)


def _date_targets(
    request: RequestContext, before: SubscriptionResponse, change: dict[str, Any]
) -> str | None:
    """Returns the date from which billing would apply the targets of `change`, or the date that the person
    has chosen. If billing needs an answer and has none, the form asks for it."""
    form, answer = request.form, request.form.values.get("targets_from")
    if answer:
        answer = _day_after_start(request, "targets_day" if answer == "other" else "targets_from", before)
    try:
        body = change | {"targets_from": answer or None}
        return str(request.billing.call(CHECK_CHANGE, before.subscription, body=body)["effective_on"])
    except RequestRefused as refusal:  # saving reports anything else that is wrong with the change
        if "targets_from" in refusal.fields:
            form.refuse("targets_from", "first_targets_question")
        elif "targets" in refusal.fields:
            form.refuse("targets", "first_targets_alone")
    return answer or None


def _question_promise(request: RequestContext, subscription: str, change: dict[str, Any]) -> None:
    """Asks for confirmation if the new plan's uptime promise begins later than the change of plan."""
    form = request.form
    with suppress(RequestRefused):  # saving reports what is wrong with the change
        checked = request.billing.call(CHECK_CHANGE, subscription, body=change)
        for name in ("promise_from", "whole_periods_from"):
            if name in checked:
                day = request.locale.day(date.fromisoformat(checked[name]))
                form.ask(name, day, name, day=day)
            if name in form.errors:  # the form has no such field
                form.errors.setdefault("plan", form.errors.pop(name))


def _question_credits(request: RequestContext, credits: CreditPreview, currency: str) -> None:
    """Asks for confirmation if a backdated change pays the customer more. Once the change is saved, an
    invoice or credit note may follow within a minute."""
    if more := sum(max(one.payable, one.difference, 0) for one in credits.changes if not one.needs_claim):
        request.form.ask("plan", request.locale.money(format_amount(more), currency), "cost_question")


def _preview(request: RequestContext, subscription: str, body: dict[str, Any]) -> dict[str, Any]:
    """Returns template values that preview a change's credits, or {} if billing refuses the change."""
    with request.form.sending():
        try:
            event = request.billing.call(CHECK_CHANGE, subscription, body=body)
        except RequestRefused as refusal:
            if "plan" not in refusal.fields:
                raise
            request.form.refuse("plan", "plan_missing")
        else:
            return describe_credits(request, [decode_event(encode(event))])
    return {}


@SCREEN.post("/subscriptions/{subscription}/rename", Role.BILLING)
def rename(request: StaffRequest, subscription: str) -> Response:
    """Sets the subscription's product name. Unlike other changes, this has no effective date."""
    product = request.form.line("product", 100, required=False)
    if request.form.errors:
        return show_product(request, subscription)
    request.billing.call(SET_PRODUCT, subscription, body={"product": product})
    return request.redirect(
        address_of(_read_shown(request, subscription).account), request.locale.text("changed")
    )


@SCREEN.get("/subscriptions/{subscription}/rename")
def show_product(request: StaffRequest, subscription: str) -> Response:
    """The form for the product name."""
    return request.render("product.html", subscription=_read_shown(request, subscription))


@SCREEN.get("/subscriptions/{subscription}/billing-period")
def show_billing_period(request: StaffRequest, subscription: str) -> Response:
    """Shows the form that changes a subscription's billing period."""
    return _render_billing_period(request, _read_shown(request, subscription))


def _render_billing_period(
    request: RequestContext,
    before: SubscriptionResponse,
    change: BillingPeriodChange | None = None,
    previewed: str = "",
) -> Response:
    prices = {one: convert_price(before.price, before.term, one) for one in _TERMS if one != before.term}
    values = {"equivalents": prices, "terms": name_choices(request.locale, "term", prices)}
    return _render(
        request, "billing_period.html", before.subscription, change=change, previewed=previewed, **values
    )


@SCREEN.post("/subscriptions/{subscription}/billing-period", Role.BILLING)
def change_billing_period(request: StaffRequest, subscription: str) -> Response:
    """Continues the subscription with another billing period, once the person has seen the preview of exactly
    the entered values. The button `preview` changes nothing."""
    form, locale, before = request.form, request.locale, _read_shown(request, subscription)
    day, term = _day_after_start(request, "effective_on", before), form.choice("term", _TERMS)
    price, change = read_price(request, before.currency), None
    body: dict[str, Any] = {"effective_on": day, "term": term, "price": price}
    entered = f"{day} {term} {price}"
    if price and term and not form.errors:
        with form.sending():
            change = request.billing.call(CHANGE_BILLING_PERIOD, subscription, body=body | {"dry_run": True})
        if is_far_from(price, equivalent := convert_price(before.price, before.term, term)):
            typed, usual = (
                locale.text(f"per_{term}", price=locale.money(one, before.currency))
                for one in (price, equivalent)
            )
            form.ask("price", typed, "period_far_off", price=usual)
    if change and "preview" not in form.values:
        if form.values.get("previewed") != entered:
            form.refuse("previewed", "period_check")
        body["void_invoices"] = read_invoices_to_void(request, change.invoices)
        if not form.errors and _record(request, before, CHANGE_BILLING_PERIOD, body):
            return request.redirect(address_of(before.account), locale.text("period_changed"))
    return _render_billing_period(request, before, change, entered)


@SCREEN.get("/subscriptions/{subscription}/cancel")
def show_cancellation(request: StaffRequest, subscription: str) -> Response:
    """Shows the form that cancels a subscription."""
    return _render(request, "cancel.html", subscription)


@SCREEN.post("/subscriptions/{subscription}/cancel", Role.BILLING)
def cancel(request: StaffRequest, subscription: str) -> Response:
    """Ends the subscription at the beginning of a day, and voids the ticked invoices for later billing
    periods. Asks first if there are such invoices, or if credit would lapse. The button `preview` changes
    nothing, and also shows the credits that would change."""
    form, before = request.form, request.billing.call(GET_SUBSCRIPTION, subscription)
    ends_on, shown = _day_after_start(request, "ends_on", before), dict[str, Any]()
    if form.errors:
        return show_cancellation(request, subscription)
    with ignore_refusal(409, 422):  # cancelling reports what is wrong
        shown["lapse"] = request.billing.call(CHECK_CANCELLATION, subscription, body={"ends_on": ends_on})
    lapse, expected = shown.get("lapse"), 0
    if lapse and lapse.forfeits and not lapse.successor:
        expected = fetch_expected_total(request.status, subscription)
        shown["expected"] = expected and request.locale.money(format_amount(expected), lapse.currency)
    if "preview" in form.values:
        event = SubscriptionCancelled(before.account, subscription, date.fromisoformat(ends_on))
        return _render(request, "cancel.html", subscription, **shown, **describe_credits(request, [event]))
    if lapse and (most := parse_amount(lapse.total) + expected):
        form.ask("ends_on", request.locale.money(format_amount(most), lapse.currency), "lapse_question")
    numbers = read_invoices_to_void(request, lapse.invoices if lapse else [])
    if not form.errors and _record(request, before, CANCEL_SUBSCRIPTION, {"ends_on": ends_on}):
        void_invoices(request, numbers, date.fromisoformat(ends_on))
        return request.redirect(address_of(before.account), request.locale.text("cancelled"))
    return _render(request, "cancel.html", subscription, **shown)


@SCREEN.get("/subscriptions/{subscription}/resume")
def show_resumption(request: StaffRequest, subscription: str) -> Response:
    """Shows the form that undoes a change of the billing period."""
    before = request.billing.call(GET_SUBSCRIPTION, subscription)
    if not before.successor:
        return request.redirect(address_of(before.account))
    return request.render("resume.html", subscription=before, invoices=_successor_invoices(request, before))


def _successor_invoices(request: RequestContext, before: SubscriptionResponse) -> list[InvoiceResponse]:
    """Returns the valid invoices of the subscription's successor, if it has one."""
    with ignore_refusal(409, 422):  # withdrawing reports what is wrong
        if before.successor:
            body = {"ends_on": str(before.ends_on)}
            return request.billing.call(CHECK_CANCELLATION, before.successor, body=body).invoices
    return []


@SCREEN.post("/subscriptions/{subscription}/resume", Role.BILLING)
def resume(request: StaffRequest, subscription: str) -> Response:
    """Withdraws the cancellation. If it came from a change of the billing period, billing cancels the
    successor from its first day, so the successor's ticked invoices are voided."""
    before = request.billing.call(GET_SUBSCRIPTION, subscription)
    message = request.locale.text("resumed")
    if before.ends_on is None:
        last = _last_event(request, before)
        done = request.who_and_when(last.author, last.recorded_at)
        message = request.locale.text("done_already", **done)
    else:
        numbers = read_invoices_to_void(request, _successor_invoices(request, before))
        if request.form.errors or request.form.values.get("successor") != before.successor:
            return show_resumption(request, subscription)
        request.billing.call(WITHDRAW_CANCELLATION, subscription, key=request.form.key)
        void_invoices(request, numbers, before.ends_on)
    return request.redirect(address_of(before.account), message)


def _record(
    request: RequestContext,
    before: SubscriptionResponse,
    endpoint: Endpoint[Any],
    body: dict[str, Any],
) -> bool:
    """Sends a change or cancellation to billing, and returns whether it was saved. If a colleague has changed
    the subscription since the form was opened, nothing is saved and the form names the colleague."""
    form = request.form
    body["last_event"] = form.number("last_event", 1, 2**62)
    with form.sending():
        try:
            request.billing.call(endpoint, before.subscription, body=body, key=form.key)
        except RequestRefused as refusal:
            if "plan" in refusal.fields and "plan" in body:
                form.refuse("plan", "plan_missing")
                return False
            if refusal.status != 409 or form.key in str(refusal):
                raise
            if (last := _last_event(request, before)).sequence == body["last_event"]:
                raise  # no colleague was first, so billing's own message explains the conflict
            done = request.who_and_when(last.author, last.recorded_at)
            form.refuse("", "changed_meanwhile", **done)
    return not form.errors


def _render(request: RequestContext, template: str, subscription: str, **values: Any) -> Response:
    details = _read_shown(request, subscription)
    last_event = _last_event(request, details).sequence
    next_term = _next_term(request, subscription)
    values["from_stripe"] = comes_from_stripe(request, subscription)
    return request.render(
        template, subscription=details, last_event=last_event, next_term=next_term, **values
    )


def _next_term(request: RequestContext, subscription: str) -> str:
    """Returns the ISO date on which the next billing period begins, or today if there is none."""
    today = request.today
    draft = request.billing.call(GET_NEXT_INVOICE, subscription)
    days = (draft.term_start, draft.term_end) if draft else ()
    return next((day for day in days if day > today), today).isoformat()


def _last_event(request: RequestContext, details: SubscriptionResponse) -> SubscriptionEventResponse:
    return request.billing.read_all(
        LIST_SUBSCRIPTION_EVENTS, account=details.account, subscription=details.subscription
    )[-1]


def read_price(request: RequestContext, currency: str | None, name: str = "price") -> str | None:
    price = request.form.amount(name, currency)
    if price and not 0 <= parse_amount(price) < _PRICE_LIMIT:
        request.form.refuse(name, "form_amount")
        return None
    return price


def _question_price(request: RequestContext, before: SubscriptionResponse, price: str) -> None:
    """Asks for confirmation if the new price is far from the current price."""
    old, new = parse_amount(before.price), parse_amount(price)
    if old and max(old, new) >= _SUSPICIOUS_FACTOR * min(old, new):
        shown = [request.locale.money(one, before.currency) for one in (before.price, price)]
        request.form.ask("price", shown[1], "price_far_off", old=shown[0], new=shown[1])


def _question_quota(request: RequestContext, subscription: dict[str, Any], day: str) -> None:
    """Asks for confirmation if the terms' price per support hour seems meant for another currency."""
    if mismatch := fetch_quota_mismatch(request.billing, subscription, day):
        form = request.form
        form.ask("quota", str(mismatch.hours), "finding_quota_currency", **dict(mismatch))
        if "quota" in form.errors:  # the form has no such field
            form.errors.setdefault("", form.errors.pop("quota"))


def _question_gap(request: RequestContext, account: str, starts_on: date) -> None:
    """Asks for confirmation if a short gap after an earlier subscription would make unused credit lapse. Such
    a gap is often a mistake: the form proposes today as the start, even if staff enter a successor late."""
    for one in request.billing.read_all(LIST_SUBSCRIPTIONS, account=account):
        if one.ends_on and 0 < (starts_on - one.ends_on).days <= _LONGEST_GAP_DAYS:
            body = {"ends_on": str(one.ends_on)}
            if (lapse := request.billing.call(CHECK_CANCELLATION, one.subscription, body=body)).lapsing:
                lost = request.locale.money(lapse.total, lapse.currency)
                ended = {"subscription": one.subscription, "day": request.locale.day(one.ends_on)}
                request.form.ask("starts_on", lost, "gap_question", **ended)


def _day_after_start(request: RequestContext, name: str, subscription: SubscriptionResponse) -> str:
    """Returns the form field `name` as an ISO date, or "". A date before `starts_on` adds a form error."""
    day, first = request.form.day(name), subscription.starts_on
    if day is not None and day < first:
        request.form.refuse(name, "before_start", day=request.locale.short_day(first))
    return "" if day is None else day.isoformat()


def _find_changes(known: SubscriptionResponse, typed: Mapping[str, object]) -> dict[str, object]:
    """The typed values that differ from the subscription's. The plan "" means the base terms."""
    values = {
        "price": known.price,
        "deployment": known.deployment,
        "targets": known.targets,
        "plan": known.plan or "",
    }
    return {name: value for name, value in typed.items() if value != values[name]}


def name_plans(request: RequestContext, current: str | None = None) -> list[tuple[str, str]]:
    """Returns the options of the plan field, or [] if there are no plans. A `current` plan that the terms
    lack is offered too, since saving the form would otherwise change it silently."""
    plans = [(one, one) for one in fetch_plans(request.billing)]
    if current and (current, current) not in plans:
        plans.append((current, request.locale.text("plan_not_offered", plan=current)))
    return [("", request.locale.text("plan_none")), *plans] if plans else []


def name_deployments(request: RequestContext) -> list[tuple[str, str]]:
    return name_choices(request.locale, "deployment", DEPLOYMENTS)


def describe_credits(request: RequestContext, events: Sequence[Event]) -> dict[str, Any]:
    """Returns template values: the `credits` that `events` would cause, or an error as `credits_unknown`."""
    try:
        return {"credits": fetch_preview(request.status, request.billing, events)}
    except OperatorError as error:
        return {"credits_unknown": str(error)}
