"""`garant invoice`: issued and future invoices."""

from __future__ import annotations

from datetime import date, datetime
from pathlib import Path
from typing import Any

import click

from cli.commands.options import LANGUAGES, account_option, author_option, json_option
from cli.commands.output import print_json, print_rows
from cli.commands.seller import fetch_seller
from cli.commands.typed_values import AMOUNT, DATE
from shared.contracts.client import BILLING, quote_path
from shared.locales.locale import Language

app = click.Group(help="View, issue and void invoices.")


@app.command("list")
@click.argument("subscription", required=False)
@account_option
@click.option("--from", "issued_from", type=DATE, metavar="YYYY-MM-DD", help="Issued on this date or later.")
@click.option(
    "--through", "issued_through", type=DATE, metavar="YYYY-MM-DD", help="Issued on this date or before."
)
@click.option("--void/--valid", "voided", default=None, help="Only void invoices, or only valid ones.")
@click.option("--total", type=AMOUNT, help='Exactly this much is to be paid, like "1200.00".')
@json_option
def list_invoices(as_json: bool, **filters: Any) -> None:
    """List invoices that match all filters, oldest first."""
    print_invoices(BILLING.get_all("/invoices", **filters), as_json)


@app.command("show")
@click.argument("number")
@click.option("--pdf", type=click.Path(path_type=Path), help="Write it to this file as the customer gets it.")
@json_option
def show_invoice(number: str, pdf: Path | None, as_json: bool) -> None:
    """Show an invoice, line by line.

    With --pdf NUMBER may also be that of a credit note.
    """
    path = f"/invoices/{quote_path(number)}"
    if pdf is not None:
        pdf.write_bytes(BILLING.request("GET", f"{path}/pdf").body)
        click.echo(f"written: {pdf}")
        return
    print_invoice(BILLING.get(path), as_json)


@app.command("preview")
@click.argument("file", type=click.Path(path_type=Path), default="invoice-sample.pdf")
@click.option(
    "--seller",
    type=click.Path(path_type=Path),
    envvar="GARANT_BILLING_SELLER_FILE",
    help="A file about the seller; else GARANT_BILLING_SELLER_FILE, or the seller that billing has.",
)
@click.option("--language", type=LANGUAGES, default="de", show_default=True)
@click.option("--currency", help="By default CHF, or else the first for which the seller has an account.")
def preview_invoice(file: Path, seller: Path | None, language: Language, currency: str | None) -> None:
    """Write a sample invoice, to see what yours will look like.

    With a file about the seller, no service is needed.
    """
    from services.billing.customers.parties import Seller, read_seller
    from services.billing.invoices.documents.document import sample_invoice  # only this command needs it
    from services.billing.invoices.documents.pdf import render_pdf

    settings = read_seller(seller) if seller else Seller.model_validate(fetch_seller()["seller"])
    currency = currency or ("CHF" if "CHF" in settings.accounts else next(iter(settings.accounts)))
    today = date.today()  # noqa: DTZ011 - the person's today
    try:
        for each in settings.accounts:
            settings.check_account(each, today)
        sample = sample_invoice(settings, language, currency, today)
    except ValueError as error:
        raise click.ClickException(f"{seller or 'the seller'}: {error}") from None
    file.write_bytes(render_pdf(sample, is_sample=True))
    click.echo(f"written: {file}")


@app.command("credit-notes")
@account_option
@json_option
def list_credit_notes(account: str | None, as_json: bool) -> None:
    """List credit notes.

    They are for voided invoices, and for what was left when a subscription ended.
    """
    columns = ("number", "subscription", "issued_on", "total", "currency", "invoice")
    print_rows(BILLING.get_all("/credit-notes", account=account), columns, as_json)


@app.command("next")
@click.argument("subscription")
@json_option
def show_next_invoice(subscription: str, as_json: bool) -> None:
    """Show a subscription's next invoice as it would be issued now."""
    draft = BILLING.get(f"/subscriptions/{quote_path(subscription)}/next-invoice")
    if draft is None and not as_json:
        click.echo(f"{subscription} ends before another term begins: no next invoice")
        return
    print_invoice(draft, as_json)


@app.command("drafts")
@json_option
def list_drafts(as_json: bool) -> None:
    """List invoices that are due, and what they wait for."""
    columns = ("subscription", "term_start", "total", "currency", "waits_for", "issue_at")
    print_rows(BILLING.get_all("/drafts"), columns, as_json, waits_for=_waits_for)


@app.command("waiting")
@account_option
@json_option
def list_waiting(account: str | None, as_json: bool) -> None:
    """List invoices that wait for your decision after an import.

    Their billing periods began before the import. Decide with `garant invoice invoiced-elsewhere` or `garant
    invoice release`.
    """
    columns = ("subscription", "account", "invoices", "term_start", "term_end", "total", "currency")
    rows = BILLING.get_all("/waiting-invoices", account=account)
    print_rows(rows, columns, as_json, invoices=lambda row: row["terms"])


@app.command("release")
@click.argument("subscription", required=False)
@click.option("--all", "every", is_flag=True, help="Include all subscriptions.")
@author_option
def release_waiting(subscription: str | None, every: bool, author: str) -> None:
    """Have invoices that wait after an import issued and emailed."""
    click.echo(f"released: {_decide_waiting('release', subscription, every, author)}")


@app.command("invoiced-elsewhere")
@click.argument("subscription", required=False)
@click.option("--all", "every", is_flag=True, help="Include all subscriptions.")
@author_option
def mark_invoiced_elsewhere(subscription: str | None, every: bool, author: str) -> None:
    """Drop invoices that wait after an import: they were sent before.

    To have some of a subscription's billing periods invoiced here, use `garant subscription invoice-from`.
    """
    click.echo(f"invoiced elsewhere: {_decide_waiting('invoiced-elsewhere', subscription, every, author)}")


def _decide_waiting(decision: str, subscription: str | None, every: bool, author: str) -> str:
    if every == (subscription is not None):
        raise click.UsageError("Give a subscription, or --all.")
    body = {"subscription": subscription, "all": every}
    decided = BILLING._replace(author=author).post(f"/waiting-invoices/{decision}", body)
    return f"{decided['terms']} billing period(s) of {decided['subscriptions']} subscription(s)"


def _today() -> date:
    """Today in the time zone of the terms; without any, on this machine."""
    from shared.calendar import zone
    from shared.terms.zone import ask_zone

    return datetime.now(zone(name) if (name := ask_zone()) else None).date()


@app.command("issue")
@click.option("--through", type=DATE, metavar="YYYY-MM-DD", help="Today if left out; may be in the future.")
@click.option(
    "--subscription", help="Only invoices of this subscription, even if more than two terms are due."
)
@click.option("--final", is_flag=True, help="Issue the final invoice of --subscription now.")
def issue_invoices(through: str | None, subscription: str | None, final: bool = False) -> None:
    """Issue the invoices of all terms that begin by a date."""
    if final:
        if subscription is None or through is not None:
            raise click.UsageError("--final needs --subscription, and takes no --through")
        invoice = BILLING.post(f"/subscriptions/{quote_path(subscription)}/final-invoice", {})
        click.echo(f"issued: {invoice['number']}")
        return
    last = through or _today().isoformat()
    answer = BILLING.post("/invoices", {"through": last, "subscription": subscription})
    click.echo(f"issued: {', '.join(answer['issued'])}" if answer["issued"] else "nothing to issue")
    if answer["waiting"]:
        waiting = ", ".join(answer["waiting"])
        click.echo(f"More than two terms are due. Issue these one by one with --subscription: {waiting}")
    for reason in answer["blocked"]:
        click.echo(f"not issued: {reason}")


@app.command("void")
@click.argument("number")
@click.option("--reason", required=True, help="The reason for voiding it.")
@click.option("--replace", is_flag=True, help="Issue a replacement for the same billing period now.")
def void_invoice(number: str, reason: str, replace: bool) -> None:
    """Void an invoice and reopen the credits that it deducted."""
    answer = BILLING.post(f"/invoices/{quote_path(number)}/void", {"reason": reason, "replace": replace})
    replacement = answer["replaced_by"]
    click.echo(f"voided: {number}" + (f", replaced by {replacement}" if replacement else ""))
    if replacement is None and (voided := BILLING.get(f"/invoices/{quote_path(number)}"))["is_final"]:
        click.echo(f"Its price rise is open again; see `garant invoice next {voided['subscription']}`.")


@app.command("waive")
@click.argument("subscription")
@click.option("--reason", required=True, help="The reason for waiving it.")
@author_option
@click.option(
    "--amount", type=AMOUNT, help="Waive it only if it is exactly this much, without VAT and credits."
)
def waive_price_rise(subscription: str, reason: str, author: str, amount: str | None) -> None:
    """Waive the price increase that a final invoice would charge."""
    path = f"/subscriptions/{quote_path(subscription)}/waivers"
    waived = BILLING.post(path, {"author": author, "reason": reason, "amount": amount})["waived"]
    if waived != "0.00":
        click.echo(f"waived: {waived}; {subscription} gets no final invoice")
        return
    click.echo("Nothing is left to waive. Before:")
    print_rows(BILLING.get(path), ("credit", "amount", "currency", "booked_at", "author", "note"))


@app.command("undelivered")
@json_option
def list_undelivered(as_json: bool) -> None:
    """List invoices and credit notes whose email was not delivered.

    `garant outbox list --account ACCOUNT` has what the mail server said.
    """
    columns = ("number", "kind", "account", "issued_on", "total", "currency", "problem")
    print_rows(BILLING.get_all("/undelivered-invoices"), columns, as_json)


@app.command("resend")
@click.argument("number")
def resend_invoice(number: str) -> None:
    """Email an invoice or credit note again.

    It goes to the address that the customer has now.
    """
    answer = BILLING.post(f"/invoices/{quote_path(number)}/resend")
    click.echo(f"{number} will be sent to {answer['to']}")


def print_invoices(invoices: list[dict[str, Any]], as_json: bool = False) -> None:
    """Prints invoices, a line each."""
    columns = (
        "number",
        "subscription",
        "term_start",
        "total",
        "currency",
        "carried_over",
        "state",
        "email_problem",
    )
    print_rows(invoices, columns, as_json, state=lambda row: "void" if row["voided_at"] else "issued")


def print_invoice(invoice: dict[str, Any], as_json: bool = False) -> None:
    """Prints an invoice, line by line."""
    if as_json:
        print_json(invoice)
        return
    number = invoice.get("number")
    click.echo(f"Invoice {number} of {invoice['issued_on']}" if number else "Next invoice (draft)")
    if invoice.get("voided_at"):
        click.secho(f"void since {invoice['voided_at']}: {invoice['void_reason']}", fg="red")
    term = f"{invoice['term_start']} to {invoice['term_end']} (exclusive)"
    about = (
        f"final invoice at its end on {invoice['term_end']}" if invoice.get("is_final") else f"term {term}"
    )
    click.echo(f"{invoice['subscription']}, {about}")
    if invoice.get("is_final") and not number:
        click.echo(f"`garant invoice waive {invoice['subscription']} --reason ...` waives it")
    if invoice.get("due_on"):
        click.echo(f"due on {invoice['due_on']}")
    if invoice.get("email_problem"):
        click.echo(f"not emailed: {invoice['email_problem']}")
    rounding = [line for line in invoice["lines"] if line["kind"] == "rounding"]
    print_rows([line for line in invoice["lines"] if line not in rounding], ("kind", "credit", "amount"))
    for one in invoice["vat"]:
        click.echo(f"VAT {one['percent']} % on {one['net']}: {one['vat']}")
    for line in rounding:
        click.echo(f"rounding: {line['amount']}")
    click.echo(f"total {invoice['currency']} {invoice['total']}; carried over {invoice['carried_over']}")
    if invoice["held"] != "0.00":
        click.echo(f"held, not deducted: {invoice['held']} (see `garant credit held`)")


def _waits_for(draft: dict[str, Any]) -> str:
    if draft["blocked_by"]:
        return str(draft["blocked_by"])
    if draft.get("is_final"):
        if draft["needs_approval"]:
            return "approval: final invoice, voided before (`issue --final`, or `waive`)"
        return "final invoice: `garant invoice waive` stops it"
    if draft["needs_approval"]:
        return f"approval: {draft['uninvoiced_terms']} terms at once"
    return f"the end of {draft['waits_for_month']}" if draft["waits_for_month"] else ""
