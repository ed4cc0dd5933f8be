"""`garant credit give` and `garant credit take-back`: goodwill credits."""

from __future__ import annotations

from typing import Any

import click

from cli.outages.options import dry_run_option, yes_option
from cli.terminal.options import author_option, required_key_option
from cli.terminal.output import is_interactive, print_table
from cli.terminal.typed_values import AMOUNT, INSTANT, TypedValue
from garant.client import BILLING
from garant.client.billing.credits import GIVE_GOODWILL, WITHDRAW_GOODWILL, GoodwillCredit, GoodwillResponse
from garant.client.endpoint import Endpoint
from shared.user_input.numbers import read_percent

_PERCENT = TypedValue("percent", lambda text: f"{read_percent(text):f}")


@click.command("give")
@click.argument("subscriptions", nargs=-1)
@click.option("--target", help="Give it to all subscriptions that used this target instead.")
@click.option("--at", type=INSTANT, help="The time whose targets and fees count. Default: now.")
@click.option("--amount", type=AMOUNT, help="The amount for each subscription.")
@click.option("--percent", type=_PERCENT, help="A percentage of each monthly fee instead.")
@click.option("--reason", required=True, help="Customers read it. Stored permanently: no personal data.")
@required_key_option
@author_option
@dry_run_option
@yes_option
def give_goodwill(key: str, yes: bool, **body: Any) -> None:
    """Give a goodwill credit to one or more subscriptions."""
    if (body["amount"] or "").startswith("-"):
        raise click.UsageError("--amount must be positive. To undo goodwill, use `garant credit take-back`.")
    _preview_and_send(GIVE_GOODWILL, body | {"goodwill": key}, "given", yes)


@click.command("take-back")
@click.argument("credit")
@click.option("--all", is_flag=True, help="Also the credits that were given together with it.")
@click.option("--reason", required=True, help="Customers read it. Stored permanently: no personal data.")
@author_option
@dry_run_option
@yes_option
def take_goodwill_back(yes: bool, **body: Any) -> None:
    """Take a goodwill credit back."""
    _preview_and_send(WITHDRAW_GOODWILL, body, "taken back", yes)


def _preview_and_send(route: Endpoint[GoodwillResponse], body: dict[str, Any], done: str, yes: bool) -> None:
    preview = BILLING.call(route, body=body | {"dry_run": True})
    if preview.is_repeat:
        click.echo(f"nothing changed: this goodwill was {done} before")
        return
    print_table(preview.credits, credit=lambda one: one.credit, amount=_describe_amount)
    click.echo(f"Total: {', '.join(map(' '.join, preview.totals.items()))}")
    click.echo("These customers read the reason in the portal, on their statement and in credit emails.")
    if body["dry_run"]:
        click.echo("Nothing was changed: this is a dry run.")
    else:
        if not yes and is_interactive():
            click.confirm("Continue?", abort=True)
        click.echo(f"{done}: {len(BILLING.call(route, body=body).credits)}")


def _describe_amount(credit: GoodwillCredit) -> str:
    notes = ", held by a daily limit" * credit.held
    notes += f"; it recently got {credit.earlier} of other goodwill" * (credit.earlier != "0.00")
    if credit.received != "0.00":
        notes += f"; the {credit.received} already received is offset against later credits"
    return f"{credit.currency} {credit.amount}{notes}"
