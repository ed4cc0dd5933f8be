"""`garant subscription`: the subscriptions of customers."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from operator import attrgetter
from typing import Any

import click

from cli.commands.subscription_import import import_subscriptions
from cli.commands.target_safeguards import allow_unknown_option, choose_target, find_targets
from cli.terminal.options import (
    DEPLOYMENTS,
    LANGUAGES,
    account_option,
    json_option,
    key_option,
)
from cli.terminal.output import is_interactive, print_json, print_table
from cli.terminal.typed_values import AMOUNT, CURRENCY, DATE
from garant.choices import TERM_MONTHS
from garant.client import BILLING, STATUS, RequestRefused
from garant.client.billing.invoices import VOID_INVOICE, InvoiceResponse
from garant.client.billing.open_items import LIST_OPEN_ITEMS
from garant.client.billing.seller import GET_CURRENCIES
from garant.client.billing.subscriptions import (
    CANCEL_SUBSCRIPTION,
    CHANGE_BILLING_PERIOD,
    CHANGE_SUBSCRIPTION,
    CHECK_CANCELLATION,
    CHECK_CHANGE,
    GET_REGION,
    GET_SUBSCRIPTION,
    LIST_QUOTA_WARNINGS,
    LIST_SUBSCRIPTIONS,
    SET_INVOICE_FROM,
    SET_PRODUCT,
    START_SUBSCRIPTION,
    WITHDRAW_CANCELLATION,
    BillingPeriodChange,
    CancellationPreview,
    SubscriptionResponse,
)
from garant.client.status.expected_credits import fetch_expected_total
from garant.money import format_amount
from shared.clock import wall_clock
from shared.targets.default_target import needs_target
from shared.user_input.period_prices import convert_price, is_far_from
from shared.web.refusals import ignore_refusal

app = click.Group(help="Start, change and end subscriptions.")
app.add_command(import_subscriptions)

_void_option = click.option(
    "--void-invoices/--keep-invoices",
    "voids",
    default=None,
    help="Whether to void the invoices for billing periods after the end. Default: you are asked; a script "
    "keeps them.",
)


@app.command("list")
@account_option
@click.option("--plan", help="Only those on this plan of the terms.")
@click.option("--no-plan", is_flag=True, help="Only those on no plan.")
@json_option
def list_subscriptions(
    account: str | None, as_json: bool, plan: str | None = None, no_plan: bool = False
) -> None:
    """List subscriptions as they are today."""
    rows = BILLING.read_all(LIST_SUBSCRIPTIONS, account=account, plan=_choose_plan(plan, no_plan))
    _print(*rows, as_json=as_json)


@app.command("show")
@click.argument("subscription")
@json_option
def show_subscription(subscription: str, as_json: bool) -> None:
    """Show a subscription as it is today."""
    details = BILLING.call(GET_SUBSCRIPTION, subscription)
    if as_json:
        print_json(details)
    else:
        _print(details)


@app.command("start")
@click.argument("subscription")
@click.option("--account", required=True, help="The customer's account.")
@click.option("--price", type=AMOUNT, required=True, help='Price per billing period, such as "1200.00".')
@click.option(
    "--starts-on",
    required=True,
    type=DATE,
    metavar="YYYY-MM-DD",
    help="The first day of its first billing period.",
)
@click.option(
    "--target",
    "targets",
    multiple=True,
    help="A target covered by the SLA; may be repeated. Default: your only public target.",
)
@allow_unknown_option
@click.option("--deployment", type=DEPLOYMENTS, default="cloud", show_default=True)
@click.option("--plan", help="A plan of the terms. Without it, their base applies.")
@click.option(
    "--currency", help="Such as EUR. Default: your installation's, or you are asked. Scripts should give it."
)
@click.option(
    "--term",
    type=click.Choice(list(TERM_MONTHS)),
    default="year",
    show_default=True,
    help="The billing period.",
)
@click.option("--language", type=LANGUAGES, help="Of its invoices. Default: that of your settings, or fr.")
@click.option(
    "--invoice-from",
    type=DATE,
    metavar="YYYY-MM-DD",
    help="Only invoice terms that start on this date or later.",
)
@click.option("--product", help='The name that the customer sees, such as "API".')
def start_subscription(allows_unknown: bool = False, **subscription: Any) -> None:
    """Start a subscription."""
    starts_on = subscription["starts_on"]
    if not allows_unknown:
        subscription["targets"] = find_targets(subscription["targets"])
        if not subscription["targets"] and needs_target(BILLING, subscription, wall_clock()):
            subscription["targets"] = choose_target()
    if not subscription.get("currency") and is_interactive():
        subscription["currency"] = _choose_currency()
    subscription["language"] = subscription.get("language") or BILLING.call(GET_REGION).language or "fr"
    started = BILLING.call(START_SUBSCRIPTION, body=subscription)
    _print(started)
    _warn_of_entry(started.subscription, subscription, starts_on)
    if not subscription.get("currency"):
        click.echo(f"warning: without --currency, the price is in {started.currency}", err=True)


def _choose_currency() -> str:
    """Returns the installation's currency, or else prompts for it."""
    question = "Currency (such as EUR; it cannot be changed later)"
    return BILLING.call(GET_CURRENCIES).currency or str(click.prompt(question, type=CURRENCY, err=True))


@app.command("change")
@click.argument("subscription")
@click.argument("effective_on", type=DATE, metavar="YYYY-MM-DD")
@click.option("--price", type=AMOUNT, help='Price per billing period, such as "1200.00".')
@click.option("--deployment", type=DEPLOYMENTS)
@click.option(
    "--target",
    "targets",
    multiple=True,
    help="A target from then on, instead of the current ones; may be repeated.",
)
@click.option(
    "--targets-from",
    type=DATE,
    metavar="YYYY-MM-DD",
    help="The date for a subscription's first targets. Default: its start, or you are asked.",
)
@allow_unknown_option
@click.option("--plan", help="A plan of the terms.")
@click.option("--no-plan", is_flag=True, help="Go back to the base of the terms.")
@click.option("--dry-run", is_flag=True, help="Change nothing; show the credits that would follow.")
@key_option
def change_subscription(
    subscription: str,
    effective_on: str,
    price: str | None,
    deployment: str | None,
    targets: tuple[str, ...],
    key: str | None,
    plan: str | None = None,
    no_plan: bool = False,
    dry_run: bool = False,
    targets_from: str | None = None,
    allows_unknown: bool = False,
) -> None:
    """Change the price, deployment, targets or plan from a date on.

    A change in the past recalculates the credits since then. Tickets keep their deadlines.
    """
    body: dict[str, Any] = {
        "effective_on": effective_on,
        "price": price,
        "deployment": deployment,
        "targets": (targets if allows_unknown else find_targets(targets)) or None,
        "targets_from": targets_from,
        "plan": _choose_plan(plan, no_plan),
    }
    if targets and not targets_from:
        body["targets_from"] = _ask_for_targets_date(subscription, body)
    if body["plan"] is not None:
        _warn_of_later_promise(subscription, body)
    if dry_run:
        _print_credits(BILLING.call(CHECK_CHANGE, subscription, body=body))
    else:
        _print(changed := BILLING.call(CHANGE_SUBSCRIPTION, subscription, body=body, key=key))
        if price is not None:
            _warn_of_open_items(changed)
    _warn_of_entry(subscription, body, effective_on)


def _warn_of_open_items(changed: SubscriptionResponse) -> None:
    with suppress(RequestRefused):  # the command has done its work, and must not fail now
        items = BILLING.read_all(LIST_OPEN_ITEMS, account=changed.account)
        if any(one.subscription == changed.subscription for one in items):
            click.echo(
                "warning: `garant credit unsettled` lists an amount that no invoice will settle.", err=True
            )


def _ask_for_targets_date(subscription: str, change: dict[str, Any]) -> str | None:
    """Returns the date that the person chooses for first targets, or None if billing needs no answer."""
    try:
        day = BILLING.call(CHECK_CHANGE, subscription, body=change)["effective_on"]
    except RequestRefused as refusal:
        if not (question := refusal.fields.get("targets_from")):
            return None  # the change itself reports what is wrong with it
        if not is_interactive():
            raise click.UsageError(f"Add --targets-from YYYY-MM-DD: {question}.") from None
        return str(click.prompt(f"{subscription}: {question}.\nTargets from", type=DATE, err=True))
    if day != change["effective_on"]:
        click.echo(f"note: these are the subscription's first targets, so they apply from {day}.", err=True)
    return None


def _warn_of_later_promise(subscription: str, change: dict[str, Any]) -> None:
    with suppress(RequestRefused):  # the change itself reports what is wrong with it
        checked = BILLING.call(CHECK_CHANGE, subscription, body=change)
        if day := checked.get("promise_from"):
            price = f"; the price changes on {change['effective_on']}" if change["price"] else ""
            click.echo(f"warning: the uptime promise changes only on {day}{price}.", err=True)
        if day := checked.get("whole_periods_from"):
            click.echo(f"warning: the new uptime promise is assessed month by month before {day}.", err=True)


def _warn_of_entry(subscription: str, entered: dict[str, Any], day: str) -> None:
    """Warns of values that are valid but probably not meant. A check that fails must not fail the command,
    which has done its work by now."""
    from shared.terms.drafts.quota_currency import QUOTA_WARNING, fetch_quota_mismatch

    if priced := {name: entered[name] for name in ("price", "plan") if entered.get(name) is not None}:
        try:
            stored = BILLING.call(GET_SUBSCRIPTION, subscription, on=day)
            sold = {
                "price": stored.price,
                "currency": stored.currency,
                "term": stored.term,
                "starts_on": stored.starts_on,
                "plan": stored.plan,
            }
            if mismatch := fetch_quota_mismatch(BILLING, sold | priced, day):
                click.echo(f"warning: {QUOTA_WARNING.format(**dict(mismatch))}.", err=True)
        except RequestRefused as error:
            click.echo(f"warning: the support hours were not checked: {error}", err=True)


def _print_credits(event: dict[str, Any]) -> None:
    from cli.outages import credit_report  # these load the projections
    from garant.events.codec import decode_event, encode

    preview = credit_report.try_preview([decode_event(encode(event))])
    if preview is None:
        raise SystemExit(1)
    credit_report.print_credits(preview)
    click.echo("Nothing was changed.")


@app.command("billing-period")
@click.argument("subscription")
@click.argument("effective_on", type=DATE, metavar="YYYY-MM-DD")
@click.option("--term", type=click.Choice(list(TERM_MONTHS)), required=True, help="The new billing period.")
@click.option("--price", type=AMOUNT, required=True, help="The price of one new billing period.")
@click.option("--successor", help="The id under which it continues. Default: S-1 becomes S-1-2.")
@_void_option
@click.option("--allow-price", is_flag=True, help="Accept a price that is far from the old one, converted.")
@click.option("--dry-run", is_flag=True, help="Change nothing; show what would follow.")
@key_option
def change_billing_period(
    subscription: str, voids: bool | None, allow_price: bool, dry_run: bool, key: str | None, **body: Any
) -> None:
    """Change the billing period from a date on.

    The subscription ends on that date and continues under a new id, and its unused days are deducted. To undo
    this, run `garant subscription cancel SUBSCRIPTION --withdraw`.
    """
    before = BILLING.call(GET_SUBSCRIPTION, subscription)
    change = BILLING.call(CHANGE_BILLING_PERIOD, subscription, body=body | {"dry_run": True}, key=key)
    _print_period_change(change)
    equivalent = convert_price(before.price, before.term, body["term"])
    if is_far_from(body["price"], equivalent) and not allow_price:
        doubt = (
            f"{before.price} per {before.term} equals {equivalent} per {body['term']}, not {body['price']}"
        )
        if not (dry_run or is_interactive()):
            raise click.UsageError(f"{doubt}. Correct --price, or add --allow-price.")
        click.echo(f"warning: {doubt}.", err=True)
    numbers = _choose_invoices(change.invoices, voids, dry_run)
    if dry_run:
        click.echo("Nothing was changed.")
    elif not is_interactive() or click.confirm("Change the billing period?", abort=True):
        body["void_invoices"] = numbers
        _print(BILLING.call(CHANGE_BILLING_PERIOD, subscription, body=body, key=key).successor)
        _report_invoices(change.invoices, numbers)


def _print_period_change(change: BillingPeriodChange) -> None:
    new, first = change.successor, change.first_invoice
    price = f"{new.currency} {new.price} per {new.term}"
    click.echo(f"From {new.starts_on}, it continues as {new.subscription}, at {price}.")
    if change.unused_days:
        fate = "deducted from the new invoices" if change.is_deducted else "to be refunded by hand"
        click.echo(f"Unused days: {change.unused_days}, {change.unused_amount} plus any VAT, {fate}.")
    click.echo(f"First invoice: {first.total if first else 'not issued by Garant'}.")
    for day in change.dropped_prices:
        click.echo(f"The price change scheduled for {day} is dropped.")


def _choose_invoices(invoices: Sequence[InvoiceResponse], voids: bool | None, dry_run: bool) -> list[str]:
    """Prints the invoices for time after a subscription's end, and returns the numbers of those to void. If
    `voids` is None, a person at a terminal is asked about each invoice, and a script voids none."""
    numbers, asks = [], voids is None and not dry_run and is_interactive()
    for one in invoices:
        about = f"Invoice {one.number} of {one.currency} {one.total} is for the period from {one.term_start}"
        click.echo(f"{about}, after the end of {one.subscription}.", err=not dry_run)
        if voids or (asks and click.confirm("Void it?", default=True, err=True)):
            numbers.append(one.number)
    return numbers


def _report_invoices(invoices: Sequence[InvoiceResponse], voided: Sequence[str]) -> None:
    for one in invoices:
        note = f"warning: {one.number} stays payable without --void-invoices"
        click.echo(f"voided: {one.number}" if one.number in voided else note, err=True)
    if invoices:
        click.echo("`garant credit unsettled` lists what is left to void or refund.", err=True)


@app.command("cancel")
@click.argument("subscription")
@click.argument("ends_on", type=DATE, metavar="[YYYY-MM-DD]", required=False)
@click.option("--withdraw", is_flag=True, help="Undo the cancellation: the subscription continues.")
@click.option("--dry-run", is_flag=True, help="Change nothing; show the credits that would lapse or change.")
@_void_option
@key_option
def cancel_subscription(
    subscription: str,
    ends_on: str | None,
    withdraw: bool,
    key: str | None,
    dry_run: bool = False,
    voids: bool | None = None,
) -> None:
    """End a subscription on a date, or undo its cancellation.

    It ends at 00:00 of that date. Your terms may say that unused credit is then forfeited. The credit still
    stays owed if another subscription of the account starts on that date and shares a target with this one.

    After a change of the billing period, --withdraw also cancels the successor from its first day.
    """
    if withdraw == (ends_on is not None):
        raise click.UsageError("Give the date on which it ends, or --withdraw.")
    if withdraw and dry_run:
        raise click.UsageError("--dry-run needs the date on which it ends.")
    before, preview = BILLING.call(GET_SUBSCRIPTION, subscription), None
    ending = before.successor if withdraw else subscription
    body = {"ends_on": ends_on or str(before.ends_on)}
    with ignore_refusal(*(() if dry_run else (409, 422))):  # cancelling reports what is wrong
        preview = BILLING.call(CHECK_CANCELLATION, ending, body=body) if ending else None
    invoices = preview.invoices if preview else []
    numbers = _choose_invoices(invoices, voids, dry_run)
    if preview and dry_run:
        click.echo(_describe_lapsing(subscription, preview))
        ids = {"account": before.account, "subscription": subscription}
        _print_credits({"type": "SubscriptionCancelled", **ids, **body})
        return
    if withdraw:
        _print(BILLING.call(WITHDRAW_CANCELLATION, subscription, key=key))
    else:
        _print(BILLING.call(CANCEL_SUBSCRIPTION, subscription, body=body, key=key))
    for number in numbers:
        reason = f"The subscription ends on {body['ends_on']}."
        BILLING.call(VOID_INVOICE, number, body={"reason": reason, "after_end": True})
    _report_invoices(invoices, numbers)
    with suppress(RequestRefused):  # the command has done its work, and must not fail now
        if not withdraw and (preview := BILLING.call(CHECK_CANCELLATION, subscription, body=body)).lapsing:
            click.echo(f"warning: {_describe_lapsing(subscription, preview)}", err=True)


def _describe_lapsing(subscription: str, preview: CancellationPreview) -> str:
    if preview.successor:
        return f"No credit lapses, because {preview.successor} takes over."
    lines = [f"{preview.currency} {preview.total} lapses:" if preview.lapsing else "No booked credit lapses."]
    lines += [f"  {one.credit}  {one.amount}" for one in preview.lapsing]
    if preview.forfeits and (expected := fetch_expected_total(STATUS, subscription)):
        lines.append(f"Another {format_amount(expected)} is earned so far, and lapses if no invoice follows.")
    elif preview.forfeits:
        lines.append("Credit that is granted later, such as for the last billing period, can still lapse.")
    if preview.forfeits or preview.lapsing:
        lines.append(
            "It stays owed if a subscription of the account with a common target starts on that date."
        )
    return "\n".join(lines)


@app.command("invoice-from")
@click.argument("subscription")
@click.argument("date", type=DATE, metavar="YYYY-MM-DD")
def set_invoice_from(subscription: str, date: str) -> None:
    """Invoice only billing periods that start on or after a date.

    Use this if another system has invoiced the earlier ones.
    """
    BILLING.call(SET_INVOICE_FROM, subscription, body={"invoice_from": date})
    click.echo(f"{subscription} is invoiced from the first term that starts on or after {date}")


@app.command("product")
@click.argument("subscription")
@click.argument("name")
def set_product(subscription: str, name: str) -> None:
    """Set the product name that the customer sees.

    The name "" removes it. Issued invoices keep the old name.
    """
    BILLING.call(SET_PRODUCT, subscription, body={"product": name})
    _print(BILLING.call(GET_SUBSCRIPTION, subscription))


@app.command("quota-warnings")
@click.argument("subscription")
@json_option
def list_quota_warnings(subscription: str, as_json: bool) -> None:
    """List the warnings about a subscription's support hours."""
    print_table(
        BILLING.call(LIST_QUOTA_WARNINGS, subscription),
        as_json,
        year_starts_on=lambda one: one.year_starts_on,
        kind=lambda one: one.kind,
        percent=lambda one: one.percent,
        used_minutes=lambda one: one.used_minutes,
        quota_minutes=lambda one: one.quota_minutes,
        recorded_at=lambda one: one.recorded_at,
    )


def _choose_plan(plan: str | None, no_plan: bool) -> str | None:
    """Returns the plan to send to billing: its name, "" for the base terms, or None if not given."""
    if plan == "" or (plan is not None and no_plan):
        raise click.UsageError("Give either --plan with the name of a plan, or --no-plan.")
    return "" if no_plan else plan


def _print(*subscriptions: SubscriptionResponse, as_json: bool = False) -> None:
    plan = {"plan": _describe_plan} if any(map(_describe_plan, subscriptions)) else {}
    product = {"product": attrgetter("product")} if any(one.product for one in subscriptions) else {}
    print_table(
        subscriptions,
        as_json,
        subscription=lambda one: one.subscription,
        account=lambda one: one.account,
        price=lambda one: one.price,
        currency=lambda one: one.currency,
        term=lambda one: one.term,
        starts_on=lambda one: one.starts_on,
        ends_on=lambda one: one.ends_on,
        targets=lambda one: one.targets,
        **plan,
        **product,
    )


def _describe_plan(subscription: SubscriptionResponse) -> str:
    """Describes the current plan and coming changes, like "silver, gold from 2027-03-01"."""
    plan = subscription.plan
    parts = [f"{plan} (not in the terms: the base applies)" if subscription.plan_unknown else plan]
    for change in subscription.coming:
        if change.plan != plan:
            plan = change.plan
            parts.append(f"{plan or 'none'} from {change.effective_on}")
    return ", ".join(filter(None, parts))
