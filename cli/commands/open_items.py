"""The parts of `garant credit` about open items: the amounts that staff must settle by hand."""

from __future__ import annotations

from collections.abc import Sequence

import click

from cli.terminal.options import author_option, key_option
from cli.terminal.output import print_rows
from cli.terminal.typed_values import AMOUNT
from garant.client import BILLING
from garant.client.billing.open_items import (
    KINDS_WITH_VAT,
    SETTLE_OPEN_ITEMS,
    UNDO_ITEM_SETTLEMENT,
    ItemSettlement,
    OpenItem,
)


def print_open_items(items: Sequence[OpenItem]) -> None:
    click.echo("To settle by hand (record it with `garant credit settle-item`):")
    print_rows(items, ["account", "item", "amount", "currency", "kind", "document", "to_do"], to_do=_advise)


def _advise(item: OpenItem) -> str:
    if item.kind == "invoice-after-end":
        return f"garant invoice void {item.document}: it is for time after the end of the subscription"
    vat = "including any VAT" if item.kind in KINDS_WITH_VAT else "plus any VAT"
    advice = f"{'charge' if item.amount.startswith('-') else 'refund'} it, {vat}"
    if item.kind == "credit":
        return f"{advice}; then garant credit settle ({item.reason})"
    if item.settled != "0.00":
        return f"{advice}: it is the difference from the {item.settled} that was settled"
    if item.kind == "not-invoiced" and not item.reason:
        return f"garant invoice void {item.document} --replace --reason TEXT, or {advice}"
    return f"{advice}, if the invoice was paid" if item.kind == "refund-if-paid" else advice


def print_settlements(settlements: Sequence[ItemSettlement], as_json: bool = False) -> None:
    columns = ["number", "item", "amount", "currency", "outcome", "reason", "author", "undone_by"]
    print_rows(settlements, columns, as_json)


@click.command("settle-item")
@click.argument("items", nargs=-1, metavar="ITEM=AMOUNT...")
@click.option("--waive", is_flag=True, help="Record that no money needs to move.")
@click.option("--reason", help="What was done, such as the number of the payment or invoice.")
@click.option("--undo", type=click.IntRange(min=1), metavar="NUMBER", help="Take back this record instead.")
@key_option
@author_option
def settle_items(
    items: tuple[str, ...], waive: bool, reason: str | None, undo: int | None, key: str | None, author: str
) -> None:
    """Record that open items were refunded, charged or waived.

    Give each item with its amount, as `garant credit unsettled` lists them, and add --reason and --key. If an
    item is no longer open with that amount, nothing is recorded.
    `garant credit unsettled --recorded` lists the records.
    """
    if undo and not items:
        BILLING.call(UNDO_ITEM_SETTLEMENT, undo, body={"author": author})
        click.echo(f"undone: {undo}")
        return
    if undo or not (items and reason and key and all("=" in one for one in items)):
        raise click.UsageError("Give ITEM=AMOUNT with --reason and --key, or only --undo NUMBER.")
    amounts = {item: AMOUNT(amount) for item, amount in (one.rsplit("=", 1) for one in items)}
    body = {"items": amounts, "outcome": "waived" if waive else "done", "reason": reason, "key": key}
    print_settlements(BILLING.call(SETTLE_OPEN_ITEMS, body=body | {"author": author}))
