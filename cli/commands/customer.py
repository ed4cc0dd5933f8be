"""`garant customer`: the name and address that are on a customer's invoices."""

from __future__ import annotations

from typing import Any

import click

from cli.terminal.options import LANGUAGES, author_option, json_option
from cli.terminal.output import print_fields, print_json, print_table
from cli.terminal.typed_values import ADDRESS, COUNTRY, MONTH
from garant.client import BILLING, SUPPORT
from garant.client.billing.customer_emails import GET_CUSTOMER_EMAILS, SWITCH_CUSTOMER_EMAILS
from garant.client.billing.customers import DELETE_CUSTOMER, GET_CUSTOMER, LIST_CUSTOMERS, PUT_CUSTOMER
from garant.client.billing.statements import DISMISS_CORRECTIONS, LIST_OUTDATED_STATEMENTS, SEND_CORRECTIONS
from garant.client.support.contacts import GET_DOMAINS, REMOVE_DOMAIN
from garant.client.support.notifications import ERASE_INVOICE_EMAILS
from services.billing.invoices.documents.printable import PRINTED_AS

app = click.Group(help="Manage the billing details of your customers.")


@app.command("put")
@click.argument("account")
@click.option("--name", required=True, help="The company or person who is invoiced.")
@click.option("--street")
@click.option("--number", "building_number", help="The building's number.")
@click.option("--postal-code", help="Invoices to Switzerland need it.")
@click.option("--town", help="Invoices need it.")
@click.option(
    "--state", help="The state or province. Default: the stored one, unless town or country change."
)
@click.option("--country", type=COUNTRY, help="Its name or its code. Default: that of your settings, or CH.")
@click.option("--vat-number", help="The customer's own VAT number.")
@click.option("--reference", help="The customer's reference on invoices, such as a purchase order number.")
@click.option("--language", type=LANGUAGES, help="Invoice language. Default: the subscription's.")
@click.option("--email", type=ADDRESS, help="Billing email. Without it, invoices are not emailed.")
def put_customer(account: str, **details: Any) -> None:
    """Add the billing details of an account, or replace them."""
    stored = BILLING.call(PUT_CUSTOMER, account, body=details)
    print_fields(dict(stored, printed_as=None))
    for name, printed in stored.printed_as.items():
        click.echo(f"Warning: {name}: {PRINTED_AS.format(printed=printed)}", err=True)


@app.command("list")
@click.option("--search", help="Search by part of the name.")
@json_option
def list_customers(search: str | None, as_json: bool) -> None:
    """List the names of accounts that have billing details."""
    customers = BILLING.read_all(LIST_CUSTOMERS, search=search)
    print_table(customers, as_json, account=lambda one: one.account, name=lambda one: one.name)


@app.command("show")
@click.argument("account")
@json_option
def show_customer(account: str, as_json: bool) -> None:
    """Show the billing details of an account."""
    details = BILLING.call(GET_CUSTOMER, account)
    if as_json:
        print_json(details)
    else:
        print_fields({name: value or None for name, value in dict(details).items()})


@app.command("corrections")
@click.argument("action", type=click.Choice(["list", "send", "dismiss"]), default="list")
@click.option("--account", help="Only this customer's statements.")
@click.option("--month", type=MONTH, help="Only the statements of this month.")
@author_option
@json_option
def correct_statements(action: str, author: str, as_json: bool, **chosen: str | None) -> None:
    """List, send or dismiss corrected statements.

    A statement is listed if a result (met or missed), a right to terminate or a credit has changed since it
    was emailed. Without --account and --month, `send` and `dismiss` apply to the whole list.
    """
    given = {name: value for name, value in chosen.items() if value is not None}
    if action == "list":
        found = [
            row for row in BILLING.read_all(LIST_OUTDATED_STATEMENTS) if given.items() <= dict(row).items()
        ]
    else:
        endpoint = SEND_CORRECTIONS if action == "send" else DISMISS_CORRECTIONS
        found = BILLING._replace(author=author).call(endpoint, body=given).statements
    if as_json:
        print_json(found)
        return
    for row in found:
        state = "dismissed" if action == "dismiss" else "queued" if row.requested_at else row.problem
        click.echo(f"{row.account} {row.month}: {state or 'outdated'}")
        for change in row.changes:
            before = (change.before or "none") + " (under review)" * change.under_review_before
            after = (change.after or "none") + " (under review)" * change.under_review_after
            what = " ".join(filter(None, (change.subscription, change.kind, change.name, change.currency)))
            click.echo(f"  {what}: {before} -> {after}")
    if not found:
        click.echo(f"no corrected statement to {action}")


@app.command("emails")
@click.option("--statements", type=click.Choice(["on", "off"]), help="The statement after each month.")
@click.option(
    "--credits",
    type=click.Choice(["on", "off"]),
    help="An email when a credit is approved or revised, or has to be claimed.",
)
@author_option
@json_option
def switch_emails(author: str, as_json: bool, **wanted: str | None) -> None:
    """Show or switch the emails to all customers.

    They go to the contacts who want notifications. Nothing is sent for months that ended before an email was
    switched on; switching it off drops those that are still queued.
    """
    changes = {kind: state == "on" for kind, state in wanted.items() if state is not None}
    billing = BILLING._replace(author=author)
    switches = (
        billing.call(SWITCH_CUSTOMER_EMAILS, body=changes) if changes else billing.call(GET_CUSTOMER_EMAILS)
    )
    if as_json:
        print_json(switches)
        return
    by_kind = {"statements": switches.statements, "credits": switches.credits}
    print_table(
        by_kind,
        email=str,
        state=lambda kind: "on" if by_kind[kind].on else "off",
        waiting=lambda kind: by_kind[kind].waiting,
        changed_at=lambda kind: by_kind[kind].changed_at,
        author=lambda kind: by_kind[kind].author,
    )


@app.command("forget")
@click.argument("account")
def forget_customer(account: str) -> None:
    """Erase the billing details of an account.

    This also erases the account's email domains, and its invoice and statement emails. Issued invoices keep
    their address, and the outbox still shows when each email was sent.
    """
    BILLING.call(DELETE_CUSTOMER, account)
    SUPPORT.call(ERASE_INVOICE_EMAILS, account)
    for domain in SUPPORT.call(GET_DOMAINS, account).added:
        SUPPORT.call(REMOVE_DOMAIN, account, domain)
    click.echo(f"forgotten: {account}")
