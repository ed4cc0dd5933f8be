"""`garant invoice`: issued and future invoices."""

from __future__ import annotations

from contextlib import suppress
from datetime import date, datetime
from pathlib import Path
from typing import Any

import click

from cli.commands.seller import fetch_seller
from cli.terminal.options import LANGUAGES, account_option, author_option, json_option
from cli.terminal.output import print_json, print_table
from cli.terminal.typed_values import AMOUNT, DATE
from garant.choices import Language
from garant.client import BILLING, SUPPORT
from garant.client.billing.imports import (
    LIST_WAITING_INVOICES,
    MARK_INVOICED_ELSEWHERE,
    RELEASE_WAITING,
    TermCountResponse,
)
from garant.client.billing.invoices import (
    GET_HOLD,
    GET_INVOICE,
    GET_NEXT_INVOICE,
    ISSUE_FINAL_INVOICE,
    ISSUE_INVOICES,
    LIST_CREDIT_NOTES,
    LIST_DRAFTS,
    LIST_INVOICES,
    LIST_UNDELIVERED,
    LIST_UNSETTLED,
    LIST_WAIVERS,
    RESEND_INVOICE,
    RESUME_INVOICING,
    VOID_INVOICE,
    WAIVE_PRICE_RISES,
    DraftResponse,
    InvoiceResponse,
    PendingInvoiceResponse,
)
from garant.client.billing.seller import GET_SELLER
from garant.client.endpoint import Endpoint
from garant.errors import OperatorError
from shared.figures.report_csv import CSV_FORMATS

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
    print_invoices(BILLING.read_all(LIST_INVOICES, **filters), as_json)


@app.command("export")
@click.option("--from", type=DATE, metavar="YYYY-MM-DD", help="The first day.")
@click.option("--through", type=DATE, metavar="YYYY-MM-DD", help="The last day. With --from: today.")
@click.option(
    "--csv-format",
    type=click.Choice(list(CSV_FORMATS)),
    help="Commas (the default), semicolons, or semicolons and decimal commas.",
)
def export_invoices(**query: str | None) -> None:
    """Print invoices and credit notes as CSV, by default last month's."""
    click.echo(BILLING.request("GET", "/invoice-export", query=query, timeout_s=300).body, nl=False)


@app.command("show")
@click.argument("number")
@click.option("--pdf", type=click.Path(path_type=Path), help="Write it to this file as the customer gets it.")
@json_option
def show_invoice(number: str, pdf: Path | None, as_json: bool) -> None:
    """Show an invoice, line by line.

    With --pdf, NUMBER may also be the number of a credit note.
    """
    if pdf is not None:
        pdf.write_bytes(BILLING.request("GET", f"{GET_INVOICE.path_to(number)}/pdf").body)
        click.echo(f"written: {pdf}")
        return
    print_invoice_or_draft(BILLING.call(GET_INVOICE, number), as_json)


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

    If --seller names a file with your company's details, no service needs to be running.
    """
    from msgspec.structs import replace

    from garant.client.billing.seller import Seller
    from garant.client.support.profile import GET_BRAND
    from services.billing.customers.parties import read_seller
    from services.billing.invoices.documents.document import sample_invoice  # only this command needs it
    from services.billing.invoices.documents.pdf import render_pdf
    from shared.profile.region import suggest_settings

    settings = read_seller(seller) if seller else Seller.model_validate(fetch_seller().seller)
    if not settings.accounts and not settings.payment_instructions:
        raise click.ClickException(
            "invoices need a bank account or payment instructions; see `garant seller set --help`"
        )
    currencies = list(settings.accounts) or [suggest_settings(settings.country)["currency"] or "USD"]
    currency = currency or ("CHF" if settings.has_swiss_vat and "CHF" in currencies else currencies[0])
    today = date.today()  # noqa: DTZ011 - the person's today
    try:
        for each in settings.accounts:
            settings.check_account(each, today)
        sample = sample_invoice(settings, language, currency, today)
    except ValueError as error:
        raise click.ClickException(f"{seller or 'the seller'}: {error}") from None
    if not seller:
        with suppress(OperatorError):  # support may be unreachable
            sample = replace(sample, brand=SUPPORT.call(GET_BRAND))
    file.write_bytes(render_pdf(sample, is_sample=True))
    click.echo(f"written: {file}")


@app.command("credit-notes")
@account_option
@json_option
def list_credit_notes(account: str | None, as_json: bool) -> None:
    """List credit notes.

    They are issued for voided invoices, and for credit that was left when a subscription ended.
    """
    print_table(
        BILLING.read_all(LIST_CREDIT_NOTES, account=account),
        as_json,
        number=lambda one: one.number,
        subscription=lambda one: one.subscription,
        issued_on=lambda one: one.issued_on,
        total=lambda one: one.total,
        currency=lambda one: one.currency,
        invoice=lambda one: one.invoice,
    )


@app.command("next")
@click.argument("subscription")
@json_option
def show_next_invoice(subscription: str, as_json: bool) -> None:
    """Show a subscription's next invoice as it would be issued now."""
    draft = BILLING.call(GET_NEXT_INVOICE, subscription)
    if as_json:
        print_json(draft)
    elif draft is None:
        click.echo(
            f"{subscription} has no next invoice: it ends first, or another system issues the invoices"
        )
    else:
        print_invoice_or_draft(draft)


@app.command("drafts")
@json_option
def list_drafts(as_json: bool) -> None:
    """List invoices that are due, and what they wait for."""
    print_table(
        BILLING.read_all(LIST_DRAFTS),
        as_json,
        subscription=lambda one: one.subscription,
        term_start=lambda one: one.term_start,
        total=lambda one: one.total,
        currency=lambda one: one.currency,
        waits_for=_waits_for,
        issue_at=lambda one: one.issue_at,
    )


@app.command("resume")
@click.argument("last_number", default="")
@click.option("--yes", is_flag=True, help="Do not ask.")
def resume_invoicing(last_number: str, yes: bool) -> None:
    """Resume invoicing after a restore or a jump of the clock.

    After a restore, give LAST_NUMBER: the highest number on an invoice or credit note that was sent. Leave it
    out if none was ever sent.
    """
    if hold := BILLING.call(GET_HOLD):
        click.echo(f"Last number that billing knows: {hold.last_number or 'none'}.")
        waiting = []
        for one in BILLING.read_all(LIST_DRAFTS):
            periods = "final invoice" if one.is_final else f"{one.uninvoiced_terms} billing period(s)"
            waiting.append(f"  {one.subscription}: {periods} from {one.term_start}")
        for credit in (one for page in BILLING.read_pages(LIST_UNSETTLED) for one in page.credits):
            if credit.reason == "subscription-ended":
                waiting.append(f"  {credit.subscription}: credit note for {credit.credit}")
        advice = "If a customer has one of these already, enter it on Today first, or it goes out twice."
        lines = ["Still to be issued:", *waiting, advice] if waiting else ["Nothing is waiting to be issued."]
        click.echo("\n".join(lines))
        if seller := BILLING.call(GET_SELLER).seller:
            details = [f"IBAN for {currency}: {number}" for currency, number in seller.accounts.items()]
            if details := [*details, *seller.payment_instructions.splitlines()]:
                click.echo("\n  ".join(["Check that these bank details are still right:", *details]))
        if not yes and (last_number or not hold.last_number):
            click.confirm("Resume invoicing?", abort=True)
    BILLING.call(RESUME_INVOICING, body={"last_number": last_number})
    click.echo("Invoicing has resumed.")


@app.command("waiting")
@account_option
@json_option
def list_waiting(account: str | None, as_json: bool) -> None:
    """List invoices that wait for your decision after an import.

    Their billing periods began before the import. Decide with `garant invoice invoiced-elsewhere` or `garant
    invoice release`.
    """
    rows = BILLING.read_all(LIST_WAITING_INVOICES, account=account)
    print_table(
        rows,
        as_json,
        subscription=lambda one: one.subscription,
        account=lambda one: one.account,
        invoices=lambda one: one.terms,
        term_start=lambda one: one.term_start,
        term_end=lambda one: one.term_end,
        total=lambda one: one.total,
        currency=lambda one: one.currency,
    )


@app.command("release")
@click.argument("subscription", required=False)
@click.option("--all", "every", is_flag=True, help="Include all subscriptions.")
@author_option
def release_waiting(subscription: str | None, every: bool, author: str) -> None:
    """Issue and email the invoices that wait after an import."""
    click.echo(f"released: {_decide_waiting(RELEASE_WAITING, subscription, every, author)}")


@app.command("invoiced-elsewhere")
@click.argument("subscription", required=False)
@click.option("--all", "every", is_flag=True, help="Include all subscriptions.")
@author_option
def mark_invoiced_elsewhere(subscription: str | None, every: bool, author: str) -> None:
    """Mark invoices held after an import as sent by another system.

    To have some of a subscription's billing periods invoiced here, use `garant subscription invoice-from`.
    """
    click.echo(f"invoiced elsewhere: {_decide_waiting(MARK_INVOICED_ELSEWHERE, subscription, every, author)}")


def _decide_waiting(
    decision: Endpoint[TermCountResponse], subscription: str | None, every: bool, author: str
) -> str:
    if every == (subscription is not None):
        raise click.UsageError("Give a subscription, or --all.")
    body = {"subscription": subscription, "all": every}
    decided = BILLING._replace(author=author).call(decision, body=body)
    return f"{decided.terms} billing period(s) of {decided.subscriptions} subscription(s)"


def _today() -> date:
    """Returns today's date in the time zone of the terms, or in this machine's zone if there is none."""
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
    """Invoice all billing periods that begin by a date."""
    if final:
        if subscription is None or through is not None:
            raise click.UsageError("--final needs --subscription, and takes no --through")
        invoice = BILLING.call(ISSUE_FINAL_INVOICE, subscription, body={})
        click.echo(f"issued: {invoice.number}")
        return
    last = through or _today().isoformat()
    answer = BILLING.call(ISSUE_INVOICES, body={"through": last, "subscription": subscription})
    click.echo(f"issued: {', '.join(answer.issued)}" if answer.issued else "nothing to issue")
    if answer.waiting:
        waiting = ", ".join(answer.waiting)
        click.echo(f"More than two terms are due. Issue these one by one with --subscription: {waiting}")
    for reason in answer.blocked:
        click.echo(f"not issued: {reason}")


@app.command("void")
@click.argument("number")
@click.option("--reason", required=True, help="The reason for voiding it.")
@click.option("--replace", is_flag=True, help="Issue a replacement for the same billing period now.")
def void_invoice(number: str, reason: str, replace: bool) -> None:
    """Void an invoice and reopen the credits that it deducted."""
    answer = BILLING.call(VOID_INVOICE, number, body={"reason": reason, "replace": replace})
    replacement = answer.replaced_by
    click.echo(f"voided: {number}" + (f", replaced by {replacement}" if replacement else ""))
    if replacement is None and (voided := BILLING.call(GET_INVOICE, number)).replaced_by:
        click.echo(
            f"It was void already, and {voided.replaced_by} replaces it; void that to cancel the charge."
        )
    elif replacement is None and voided.is_final:
        click.echo(f"Its price rise is open again; see `garant invoice next {voided.subscription}`.")
    elif replacement is None:
        click.echo("If Garant is still to invoice its billing period, repeat this with --replace.", err=True)


@app.command("waive")
@click.argument("subscription")
@click.option("--reason", required=True, help="The reason for waiving it.")
@author_option
@click.option(
    "--amount", type=AMOUNT, help="Waive it only if it is exactly this much, without VAT and credits."
)
def waive_price_rise(subscription: str, reason: str, author: str, amount: str | None) -> None:
    """Waive the price increase that a final invoice would charge."""
    body = {"author": author, "reason": reason, "amount": amount}
    waived = BILLING.call(WAIVE_PRICE_RISES, subscription, body=body).waived
    if waived != "0.00":
        click.echo(f"waived: {waived}; {subscription} gets no final invoice")
        return
    click.echo("Nothing is left to waive. Before:")
    print_table(
        BILLING.call(LIST_WAIVERS, subscription),
        credit=lambda one: one.credit,
        amount=lambda one: one.amount,
        currency=lambda one: one.currency,
        booked_at=lambda one: one.booked_at,
        author=lambda one: one.author,
        note=lambda one: one.note,
    )


@app.command("undelivered")
@json_option
def list_undelivered(as_json: bool) -> None:
    """List invoices and credit notes whose email was not delivered.

    `garant outbox list --account ACCOUNT` shows the mail server's response.
    """
    print_table(
        BILLING.read_all(LIST_UNDELIVERED),
        as_json,
        number=lambda one: one.number,
        kind=lambda one: one.kind,
        account=lambda one: one.account,
        issued_on=lambda one: one.issued_on,
        total=lambda one: one.total,
        currency=lambda one: one.currency,
        problem=lambda one: one.problem,
    )


@app.command("resend")
@click.argument("number")
def resend_invoice(number: str) -> None:
    """Email an invoice or credit note again.

    It goes to the address that the customer has now.
    """
    answer = BILLING.call(RESEND_INVOICE, number)
    click.echo(f"{number} will be sent to {answer.to}")


def print_invoices(invoices: list[InvoiceResponse], as_json: bool = False) -> None:
    print_table(
        invoices,
        as_json,
        number=lambda one: one.number,
        subscription=lambda one: one.subscription,
        term_start=lambda one: one.term_start,
        total=lambda one: one.total,
        currency=lambda one: one.currency,
        carried_over=lambda one: one.carried_over,
        state=lambda one: "void" if one.voided_at else "issued",
        email_problem=lambda one: one.email_problem,
    )


def print_invoice_or_draft(invoice: DraftResponse, as_json: bool = False) -> None:
    if as_json:
        print_json(invoice)
        return
    issued = invoice if isinstance(invoice, InvoiceResponse) else None
    click.echo(f"Invoice {issued.number} of {issued.issued_on}" if issued else "Next invoice (draft)")
    if issued and issued.voided_at:
        click.secho(f"void since {issued.voided_at}: {issued.void_reason}", fg="red")
    term = f"{invoice.term_start} to {invoice.term_end} (exclusive)"
    about = f"final invoice at its end on {invoice.term_end}" if invoice.is_final else f"term {term}"
    click.echo(f"{invoice.subscription}, {about}")
    if invoice.is_final and not issued:
        click.echo(f"`garant invoice waive {invoice.subscription} --reason ...` waives it")
    if issued and issued.due_on:
        click.echo(f"due on {issued.due_on}")
    if issued and issued.email_problem:
        click.echo(f"not emailed: {issued.email_problem}")
    elif issued and issued.has_pdf:
        click.echo(f"email: sent at {issued.emailed_at}" if issued.emailed_at else "email: waiting")
    rounding = [line for line in invoice.lines if line.kind == "rounding"]
    print_table(
        [line for line in invoice.lines if line not in rounding],
        kind=lambda one: one.kind,
        credit=lambda one: one.credit,
        amount=lambda one: one.amount,
    )
    for one in invoice.vat:
        click.echo(f"VAT {one.percent} % on {one.net}: {one.vat}")
    for line in rounding:
        click.echo(f"rounding: {line.amount}")
    click.echo(f"total {invoice.currency} {invoice.total}; carried over {invoice.carried_over}")
    if invoice.held != "0.00":
        click.echo(f"held, not deducted: {invoice.held} (see `garant credit held`)")


def _waits_for(draft: PendingInvoiceResponse) -> str:
    if draft.blocked_by:
        return draft.blocked_by
    if draft.quiet_until and not (draft.needs_approval or draft.is_final or draft.waits_for_month):
        return f"further changes, until {draft.quiet_until}"
    if draft.is_final:
        if draft.needs_approval:
            return "approval: final invoice, voided before (`issue --final`, or `waive`)"
        return "final invoice: `garant invoice waive` stops it"
    if draft.needs_approval:
        return f"approval: {draft.uninvoiced_terms} terms at once"
    return f"the end of {draft.waits_for_month}" if draft.waits_for_month else ""
