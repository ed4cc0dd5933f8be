"""The pages for syncing subscriptions from Stripe: its products, a preview, and what cannot be mapped."""

from __future__ import annotations

from typing import cast

from fastapi.responses import Response
from msgspec import convert

from garant.choices import Role
from garant.client.billing.stripe_sync import (
    COMPARE_WITH_STRIPE,
    FOLLOW_STRIPE,
    GET_STRIPE_SYNC,
    LIST_STRIPE_PENDING,
    LIST_STRIPE_PRODUCTS,
    PUT_STRIPE_PRODUCT,
    STOP_STRIPE_SYNC,
    PendingSubscription,
)
from garant.client.status.targets import LIST_TARGETS
from garant.client.support.contacts import IMPORT_CONTACTS
from garant.events import SubscriptionEvent
from garant.events.codec import decode_event
from services.console.screens.customers.import_report import describe_with_credits, explain_finding
from services.console.screens.customers.screen import SCREEN
from services.console.screens.customers.subscriptions import DEPLOYMENTS, name_deployments, name_plans
from services.console.screens.customers.target_picker import TargetPicker
from services.console.staff.request import RequestContext, StaffRequest
from shared.imports.customers.findings import finding
from shared.imports.customers.report import Change, EmailKind, PlannedEmail, Report, RowResult

_PATH = "/subscriptions/stripe"
_PAGE = f"/customers{_PATH}"
_SHOWN_MOST = 500
_MOST_CONTACTS = 2_000
"""The most contacts to send to support in one request."""


@SCREEN.get(_PATH)
def show(request: StaffRequest) -> Response:
    """The state of the sync, the products, and the subscriptions that wait for a person."""
    sync = request.billing.call(GET_STRIPE_SYNC)
    products = request.billing.call(LIST_STRIPE_PRODUCTS) if sync.compared_at else []
    pending = request.billing.call(LIST_STRIPE_PENDING, limit=_SHOWN_MOST) if sync.unmapped else []
    names = {one.product: one.name for one in products}
    unmapped = [
        (one, explain_finding(request.locale, _read_row(one, names).problems[0]))
        for one in pending
        if one.problems
    ]
    return request.render("stripe.html", sync=sync, products=products, unmapped=unmapped)


@SCREEN.post(f"{_PATH}/compare", Role.BILLING)
def compare(request: StaffRequest) -> Response:
    request.billing.call(COMPARE_WITH_STRIPE)
    return request.redirect(_PAGE, request.locale.text("stripe_requested"))


@SCREEN.post(f"{_PATH}/stop", Role.BILLING)
def stop(request: StaffRequest) -> Response:
    request.billing.call(STOP_STRIPE_SYNC)
    return request.redirect(_PAGE, request.locale.text("stripe_stopped"))


@SCREEN.get(f"{_PATH}/product")
def show_product(request: StaffRequest, id: str = "") -> Response:
    """The form for a product's SLA."""
    product = next((one for one in request.billing.call(LIST_STRIPE_PRODUCTS) if one.product == id), None)
    if product is None:
        return request.redirect(_PAGE, request.locale.text("stripe_no_product"))
    picker = TargetPicker(request, product.sla.targets if product.sla else ())
    return request.render(
        "stripe_product.html",
        product=product,
        picker=picker,
        plans=name_plans(request, product.sla.plan if product.sla else None),
        deployments=name_deployments(request),
    )


@SCREEN.post(f"{_PATH}/product", Role.BILLING)
def save_product(request: StaffRequest, id: str = "") -> Response:
    form = request.form
    body = {
        "has_sla": form.choice("has_sla", ("yes", "no")) == "yes",
        "plan": form.values.get("plan", ""),
        "deployment": form.choice("deployment", DEPLOYMENTS),
        "targets": TargetPicker(request).read(),
        "keeps_targets": "keeps_targets" in form.values,
        "without_usage": "without_usage" in form.values,
    }
    if body["targets"] and body["keeps_targets"]:
        form.refuse("targets", "stripe_targets_twice")
    elif body["has_sla"] and body["deployment"] == "cloud" and not (body["targets"] or body["keeps_targets"]):
        form.ask("deployment", "cloud", "stripe_targets_question")
    if request.billing.call(GET_STRIPE_SYNC).state == "following":
        form.ask(
            "has_sla",
            str(body["has_sla"]),
            "stripe_apply_question" if body["has_sla"] else "stripe_end_question",
        )
    if not form.errors:
        with form.sending():
            request.billing.call(PUT_STRIPE_PRODUCT, id, body=body)
            return request.redirect(_PAGE, request.locale.text("stripe_saved"))
    return show_product(request, id)


@SCREEN.get(f"{_PATH}/preview")
def show_preview(request: StaffRequest) -> Response:
    """Previews the changes that syncing from Stripe would make."""
    return _render_preview(request, *_preview(request))


@SCREEN.post(f"{_PATH}/preview", Role.BILLING)
def follow(request: StaffRequest) -> Response:
    """Starts syncing from Stripe, or shows a new preview if the confirmed one is out of date."""
    report, names = _preview(request)
    if request.form.values.get("seen") != report.digest:
        return _render_preview(request, report, names, is_outdated=True)
    with request.form.sending():
        request.billing.call(FOLLOW_STRIPE)
        return request.redirect(_PAGE, request.locale.text("stripe_following"))
    return _render_preview(request, report, names)


def _render_preview(
    request: RequestContext, report: Report, names: dict[str, str], is_outdated: bool = False
) -> Response:
    described = describe_with_credits(request, report)
    return request.render(
        "stripe_preview.html", **described, seen=report.digest, names=names, is_outdated=is_outdated
    )


def _preview(request: RequestContext) -> tuple[Report, dict[str, str]]:
    """Returns the sync's preview and the customer's name for each subscription, even those without an SLA."""
    pending, report = request.billing.read_all(LIST_STRIPE_PENDING), Report([])
    products = {one.product: one.name for one in request.billing.call(LIST_STRIPE_PRODUCTS)}
    contacts = list[tuple[RowResult, dict[str, str]]]()
    for one in pending:
        if one.has_sla or one.problems:
            report.rows.append(row := _read_row(one, products))
            report.events += [cast(SubscriptionEvent, decode_event(text.encode())) for text in one.events]
            contacts += [(row, contact) for contact in one.contacts]
    for start in range(0, len(contacts), _MOST_CONTACTS):
        _add_contacts(request, report, contacts[start : start + _MOST_CONTACTS])
    targets = {id for event in report.events for id in getattr(event, "targets", None) or ()}
    targets -= {one.target for one in request.status.read_all(LIST_TARGETS) if one.source}
    report.warnings = [finding("unknown_target", "targets", target=one) for one in sorted(targets)]
    return report, {one.subscription: one.name for one in pending}


def _read_row(pending: PendingSubscription, products: dict[str, str]) -> RowResult:
    """Converts a Stripe subscription to a report row, replacing product ids in its problems with names."""
    row = convert(dict(pending, line=0), RowResult)
    for one in row.problems:
        one.values["detail"] = products.get(one.values["detail"], one.values["detail"])
    return row


def _add_contacts(
    request: RequestContext, report: Report, contacts: list[tuple[RowResult, dict[str, str]]]
) -> None:
    answer = request.support.call(
        IMPORT_CONTACTS, body={"contacts": [one for _, one in contacts], "dry_run": True}
    )
    for (row, contact), found in zip(contacts, answer.contacts, strict=True):
        address = contact["address"]
        if found.outcome == "taken":
            row.warnings.append(finding("contact_taken", "contacts", address=address, account=found.account))
        elif found.outcome == "new":
            row.changes.append(Change("contacts", "", address))
            report.emails += [
                PlannedEmail(cast(EmailKind, one), row.account, address) for one in found.notifications
            ]
