"""`garant subscription import`: customers and their subscriptions from a spreadsheet."""

from __future__ import annotations

from functools import partial
from typing import BinaryIO, Literal, get_args

import click

from cli.commands.target_safeguards import find_targets
from cli.terminal.options import hidden_rows_option, json_option
from cli.terminal.output import note_encoding, print_json
from cli.terminal.typed_values import CURRENCY, DATE
from garant.client import BILLING, STATUS, SUPPORT
from garant.client.billing.imports import GET_WAITING_SUMMARY
from shared.imports.customers.columns import Confirmation
from shared.user_input.sheets.hidden_rows import HiddenRows


@click.command("import")
@click.argument("file", type=click.File("rb"))
@click.option(
    "--dry-run", is_flag=True, help="Change nothing; show the invoices and emails that would follow."
)
@click.option("--all-or-nothing", is_flag=True, help="Import no row if any is refused.")
@click.option(
    "--allow-unknown-targets/--known-targets",
    help="Accept targets that you will add later.",
)
@click.option("--currency", type=CURRENCY, help="Of new subscriptions that name none.")
@click.option(
    "--column",
    "columns",
    multiple=True,
    metavar="HEADER=FIELD",
    help="Read a column as this field, or ignore it with HEADER=; may be repeated.",
)
@click.option(
    "--price-per", type=click.Choice(["seat", "subscription"]), help="What a price beside a quantity is for."
)
@click.option(
    "--value",
    "values",
    multiple=True,
    metavar="FIELD:TYPED=MEANT",
    help="Read a value as another, such as targets:Both=api,shop or plan:Pro=Gold, or plan:Pro= for the base "
    "terms; may be repeated.",
)
@click.option("--date-order", type=click.Choice(["day-first", "month-first"]), help="How 3/1/2026 is read.")
@click.option(
    "--amount-separator",
    "separator",
    type=click.Choice(["thousands", "decimal"]),
    help="How 8,000 or 8.000 is read where the currency and your country leave that open.",
)
@click.option("--target", "targets", multiple=True, help="For subscriptions without any; may be repeated.")
@click.option(
    "--targets-from-start", is_flag=True, help="Apply first targets from the start, also to past months."
)
@click.option("--targets-from", type=DATE, metavar="YYYY-MM-DD", help="Apply them from this date instead.")
@click.option(
    "--renamed",
    multiple=True,
    metavar="NAME=ID",
    help="A new name of an existing customer; may be repeated.",
)
@click.option(
    "--confirm",
    "confirmed",
    multiple=True,
    type=click.Choice(get_args(Confirmation)),
    help="Answer a question of the import with yes; may be repeated.",
)
@click.option(
    "--prices-from-start", is_flag=True, help="Correct a price that has never changed from the start."
)
@click.option(
    "--on-conflict",
    multiple=True,
    metavar="[ID=]sheet|garant",
    help="Whose value counts where both the sheet and Garant have changed, for one subscription or for all "
    "others; may be repeated.",
)
@click.option("--no-remembered", is_flag=True, help="Do not use the mapping remembered from the console.")
@hidden_rows_option
@json_option
def import_subscriptions(
    file: BinaryIO,
    dry_run: bool = False,
    all_or_nothing: bool = False,
    allow_unknown_targets: bool = False,
    as_json: bool = False,
    currency: str | None = None,
    columns: tuple[str, ...] = (),
    price_per: str | None = None,
    no_remembered: bool = False,
    values: tuple[str, ...] = (),
    date_order: Literal["day-first", "month-first"] | None = None,
    targets: tuple[str, ...] = (),
    targets_from_start: bool = False,
    prices_from_start: bool = False,
    targets_from: str | None = None,
    renamed: tuple[str, ...] = (),
    confirmed: tuple[str, ...] = (),
    separator: Literal["thousands", "decimal"] | None = None,
    hidden_rows: HiddenRows | None = None,
    on_conflict: tuple[str, ...] = (),
) -> None:
    """Import subscriptions, addresses and contacts from CSV or xlsx.

    The header names the columns: subscription, account, price, currency, term, starts_on, ends_on,
    deployment, targets, language, invoice_from, name, street, building_number, postal_code, town, state,
    country, vat_number, reference, email, contacts, product, and plan if your terms have plans. Map other
    headers with --column. The price is that of a billing period; amounts such as MRR and ARR are a
    monthly_price or yearly_price. Without subscription IDs, each account has one subscription per product,
    and without accounts, customers are found by name. Changes to an existing subscription take effect today.
    Columns that the file does not have change nothing. FILE may be - for standard input.

    Billing periods that began before the import are not invoiced until you decide (`garant invoice waiting`),
    unless invoice_from says otherwise. If a row is refused, the others are imported; the exit status is 1.
    Where Garant could only guess, it asks a question and imports nothing until an option answers it.
    """
    from cli.commands import import_report  # only this command needs these
    from cli.commands.import_mapping import read_with_mapping
    from shared.imports.customers.run_import import ImportChoices, Services, apply_import, preview_import
    from shared.user_input.errors import TableUnreadable
    from shared.user_input.sheets.tables import MAX_TABLE_BYTES

    note_encoding(data := file.read(MAX_TABLE_BYTES + 1))
    try:
        sheet = read_with_mapping(
            data, columns, price_per, no_remembered, values, date_order, separator, currency, hidden_rows
        )
    except TableUnreadable as error:
        raise click.ClickException(f"{getattr(file, 'name', 'the file')} {error}") from None
    services = Services(BILLING, SUPPORT, STATUS)
    choices = ImportChoices(
        default_targets=targets if allow_unknown_targets else find_targets(targets),
        targets_from_start=targets_from_start,
        price_from_start=prices_from_start,
        default_currency=currency,
        targets_from=targets_from,
        confirmed=confirmed,
        renamed={name: id.strip() for name, _, id in (pair.rpartition("=") for pair in renamed)},
        allow_unknown_targets=allow_unknown_targets,
        on_conflict=_read_answers(on_conflict),
    )
    with import_report.show_progress() as progress:
        run = preview_import if dry_run else partial(apply_import, all_or_nothing=all_or_nothing)
        report = run(sheet, services, progress=progress, choices=choices)
    if report.questions and not as_json:
        import_report.print_results(report, is_preview=False)
        click.echo(f"Nothing was imported. Questions to answer: {len(report.questions)}.", err=True)
    elif dry_run:
        import_report.print_preview(report, as_json=as_json)
    elif as_json:
        print_json(import_report.report_as_json(report))
    else:
        import_report.print_results(report, is_preview=False)
        if not report.is_applied:
            click.echo(f"Nothing was imported. Rows to correct: {report.counts['refused']}.", err=True)
        elif report.counts["started"]:
            _mention_waiting_invoices()
    if report.questions or report.counts["refused"]:
        raise SystemExit(1)


def _read_answers(typed: tuple[str, ...]) -> dict[str, str]:
    """Reads the values of --on-conflict for `ImportChoices`, or raises UsageError."""
    answers = {id: answer for id, _, answer in (one.rpartition("=") for one in typed)}
    if not set(answers.values()) <= {"sheet", "garant"}:
        raise click.UsageError("Write --on-conflict like sheet, garant, S-1=sheet or S-1=garant.")
    return answers


def _mention_waiting_invoices() -> None:
    if count := BILLING.call(GET_WAITING_SUMMARY, totals=False).terms:
        click.echo(f"Invoices that wait for your decision: {count}. See `garant invoice waiting`.", err=True)
