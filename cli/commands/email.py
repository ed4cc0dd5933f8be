"""`garant email`: the emails that support received, and what happened to them."""

from __future__ import annotations

from typing import Any

import click

from cli.commands.options import SEVERITIES, json_option
from cli.commands.output import one_line, print_rows, print_text_record
from cli.commands.typed_values import DATE, INSTANT, SENDER
from shared.contracts.client import SUPPORT
from shared.locales.plurals import plural

app = click.Group(help="View received emails; review the quarantine.")

_NUMBER = click.IntRange(min=1)
_SUBJECT_WIDTH = 60


@app.command("list")
@click.option("--state", help="opened, automatic, repeat, discarded, ...")
@click.option("--contact")
@click.option("--sender", type=SENDER, help="The address it came from.")
@click.option("--ticket")
@click.option("--message-id", help="Its Message-ID.")
@click.option("--since", type=INSTANT, metavar="INSTANT", help="Received at or after this time.")
@click.option("--until", type=INSTANT, metavar="INSTANT", help="Received before this time.")
@click.option("--before", type=_NUMBER, help="Only emails before this number: the next page.")
@click.option("--limit", type=click.IntRange(1, 1_000), default=100, show_default=True)
@json_option
def list_emails(limit: int, as_json: bool, **filters: Any) -> None:
    """List emails that match all filters, newest first."""
    emails = SUPPORT.get("/messages", limit=limit, **filters)
    _print(emails, as_json, "state", "ticket")
    if len(emails) == limit and not as_json:
        click.echo(f"there may be more: add --before {emails[-1]['message']}")


@app.command("show")
@click.argument("email", type=_NUMBER)
@json_option
def show_email(email: int, as_json: bool) -> None:
    """Show an email with its text."""
    print_text_record(SUPPORT.get(f"/messages/{email}"), as_json)


@app.command("quarantine")
@click.option(
    "--automatic/--by-people", default=None, help="Only automated emails, or only those from people."
)
@json_option
def list_quarantine(automatic: bool | None, as_json: bool) -> None:
    """List quarantined emails that need review.

    Emails from people come before automated ones, oldest first.
    """
    _print(SUPPORT.get("/quarantine", automatic=automatic), as_json)


@app.command("release")
@click.argument("email", type=_NUMBER)
@click.option("--contact", help="The contact who wrote it.")
@click.option("--account", help="The account it belongs to.")
@click.option("--subscription")
@click.option("--severity", type=SEVERITIES)
@click.option("--ticket", help="Add it to this ticket instead of opening one.")
def release_email(email: int, **values: Any) -> None:
    """Release an email from quarantine: it opens or joins a ticket.

    The deadline counts from when the email was received. An automatic reply or a discarded email that was a
    request after all can be released, too.
    """
    released = SUPPORT.post(f"/quarantine/{email}/release", values)
    click.echo(f"released: email {email} belongs to {released['ticket'] or 'no ticket'}")


@app.command("discard")
@click.argument("emails", type=_NUMBER, nargs=-1, metavar="[EMAIL]...")
@click.option("--sender", type=SENDER, help="All emails in quarantine from this address.")
@click.option("--reason", required=True, help="The reason. Do not include personal data.")
def discard_emails(emails: tuple[int, ...], sender: str | None, reason: str) -> None:
    """Discard quarantined emails without opening a ticket.

    They are kept, and can be released later.
    """
    if bool(emails) == bool(sender):
        raise click.UsageError(
            "Give the emails to discard, or --sender ADDRESS for all emails from an address."
        )
    for email in emails:
        SUPPORT.post(f"/quarantine/{email}/discard", {"reason": reason})
        click.echo(f"discarded: email {email}")
    if sender:
        answer = SUPPORT.post("/quarantine/discard", {"reason": reason, "sender": sender})
        click.echo(f"discarded: {answer['discarded']} emails")


@app.command("skipped")
@json_option
def list_skipped(as_json: bool) -> None:
    """Count the emails that the first connection skipped.

    They were read, answered or old, and are still in the mailbox. `garant email import` ingests them.
    """
    print_rows(SUPPORT.get("/skipped-emails"), ("reason", "emails", "oldest", "newest"), as_json)


@app.command("import")
@click.option("--since", type=DATE, required=True, help="Received on this day or later.")
@click.option("--read", is_flag=True, help="Also emails that were read.")
@click.option("--answered", is_flag=True, help="Also emails that were answered.")
@click.option("--dry-run", is_flag=True, help="Only count them.")
def import_emails(**values: Any) -> None:
    """Ingest emails that the first connection skipped.

    Without options, only the unread ones. They open tickets and are acknowledged like new emails, and their
    deadlines count from when they were received.
    """
    count = SUPPORT.post("/skipped-emails/import", values)["emails"]
    emails = f"{count} {plural(count, 'email')}"
    click.echo(f"would import: {emails}" if values["dry_run"] else f"importing: {emails}")


@app.command("split")
@click.argument("email", type=_NUMBER)
@click.option("--severity", type=SEVERITIES)
def split_email(email: int, severity: str | None) -> None:
    """Move an email to a new ticket of its own."""
    ticket = SUPPORT.post(f"/messages/{email}/split", {"severity": severity})
    click.echo(f"opened: {ticket['ticket']} of {ticket['account']}, {ticket['severity']}")


@app.command("erase")
@click.argument("email", type=_NUMBER)
def erase_email(email: int) -> None:
    """Erase an email's text and sender.

    Only a record of its receipt is kept.
    """
    erased = SUPPORT.delete(f"/messages/{email}")
    click.echo(f"erased: email {email}")
    if erased["left_on_disk"]:
        click.echo(
            "Its old bytes are still in the database's file: run this again when the database is less busy."
        )


def _print(emails: list[dict[str, Any]], as_json: bool, *more: str) -> None:
    columns = ("message", "received_at", *more, "sender", "subject", "reason")
    print_rows(emails, columns, as_json, subject=lambda row: one_line(row["subject"])[:_SUBJECT_WIDTH])
