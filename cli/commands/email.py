"""`garant email`: the emails that support received, and what happened to them."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

import click

from cli.terminal.options import SEVERITIES, json_option
from cli.terminal.output import format_time, one_line, print_fields, print_json, print_table, print_text
from cli.terminal.typed_values import DATE, INSTANT, SENDER
from garant.client import SUPPORT
from garant.client.support.inbox import (
    COUNT_SKIPPED_EMAILS,
    DISCARD_EMAIL,
    DISCARD_SENDER,
    ERASE_MESSAGE,
    GET_MESSAGE,
    IMPORT_EMAILS,
    LIST_MESSAGES,
    LIST_QUARANTINE,
    RELEASE_EMAIL,
    Message,
    MessageWithFiles,
)
from garant.client.support.outbox import EmailWithText
from garant.client.support.tickets import SPLIT_EMAIL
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
    emails = SUPPORT.call(LIST_MESSAGES, limit=limit, **filters)
    _print(emails, as_json, state=lambda one: one.state, ticket=lambda one: one.ticket)
    if len(emails) == limit and not as_json:
        click.echo(f"there may be more: add --before {emails[-1].message}")


@app.command("show")
@click.argument("email", type=_NUMBER)
@json_option
def show_email(email: int, as_json: bool) -> None:
    """Show an email with its text."""
    print_text_record(SUPPORT.call(GET_MESSAGE, email), as_json)


@app.command("quarantine")
@click.option(
    "--automatic/--by-people", default=None, help="Only automated emails, or only those from people."
)
@json_option
def list_quarantine(automatic: bool | None, as_json: bool) -> None:
    """List quarantined emails that need review.

    Emails from people come before automated ones, oldest first.
    """
    _print(SUPPORT.call(LIST_QUARANTINE, automatic=automatic), as_json)


@app.command("release")
@click.argument("email", type=_NUMBER)
@click.option("--contact", help="The contact who wrote it.")
@click.option("--account", help="The account it belongs to.")
@click.option("--subscription")
@click.option("--severity", type=SEVERITIES)
@click.option("--ticket", help="Add it to this ticket instead of opening one.")
def release_email(email: int, **values: Any) -> None:
    """Release an email from quarantine: it opens or joins a ticket.

    The deadline counts from when the email was received. You can also release a real request that was
    discarded or mistaken for an automatic reply.
    """
    released = SUPPORT.call(RELEASE_EMAIL, email, body=values)
    click.echo(f"released: email {email} belongs to {released.ticket or 'no ticket'}")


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
        SUPPORT.call(DISCARD_EMAIL, email, body={"reason": reason})
        click.echo(f"discarded: email {email}")
    if sender:
        answer = SUPPORT.call(DISCARD_SENDER, body={"reason": reason, "sender": sender})
        click.echo(f"discarded: {answer.discarded} emails")


@app.command("skipped")
@json_option
def list_skipped(as_json: bool) -> None:
    """Count the emails that the first connection skipped.

    When Garant first connected to the mailbox, it skipped the emails that were read, answered or old. They
    are still in the mailbox, and `garant email import` ingests them.
    """
    print_table(
        SUPPORT.call(COUNT_SKIPPED_EMAILS),
        as_json,
        reason=lambda one: one.reason,
        emails=lambda one: one.emails,
        oldest=lambda one: one.oldest,
        newest=lambda one: one.newest,
    )


@app.command("import")
@click.option("--since", type=DATE, required=True, help="Received on this day or later.")
@click.option("--read", is_flag=True, help="Also emails that were read.")
@click.option("--answered", is_flag=True, help="Also emails that were answered.")
@click.option("--dry-run", is_flag=True, help="Only count them.")
def import_emails(**values: Any) -> None:
    """Ingest emails that the first connection skipped.

    By default, only unread emails are ingested. They open tickets and are acknowledged like new emails, and
    their deadlines count from when they were received.
    """
    count = SUPPORT.call(IMPORT_EMAILS, body=values).emails
    emails = f"{count} {plural(count, 'email')}"
    click.echo(f"would import: {emails}" if values["dry_run"] else f"importing: {emails}")


@app.command("split")
@click.argument("email", type=_NUMBER)
@click.option("--severity", type=SEVERITIES)
def split_email(email: int, severity: str | None) -> None:
    """Move an email to a new ticket of its own."""
    ticket = SUPPORT.call(SPLIT_EMAIL, email, body={"severity": severity})
    click.echo(f"opened: {ticket.ticket} of {ticket.account}, {ticket.severity}")


@app.command("erase")
@click.argument("email", type=_NUMBER)
def erase_email(email: int) -> None:
    """Erase an email's text and sender.

    Only a record of its receipt is kept.
    """
    erased = SUPPORT.call(ERASE_MESSAGE, email)
    click.echo(f"erased: email {email}")
    if erased.left_on_disk:
        click.echo(
            "Its old bytes are still in the database's file: run this again when the database is less busy."
        )


def print_text_record(record: MessageWithFiles | EmailWithText, as_json: bool) -> None:
    """Prints a received or sent email: its fields and then its text, or everything as JSON."""
    if as_json:
        print_json(record)
        return
    print_fields(dict(record, text=None, attachments=[file.name for file in record.attachments] or None))
    click.echo()
    print_text("(erased)" if record.text is None else record.text)


def _print(emails: Sequence[Message], as_json: bool, **more: Callable[[Message], object]) -> None:
    print_table(
        emails,
        as_json,
        message=lambda one: one.message,
        received_at=lambda one: format_time(one.received_at),
        **more,
        sender=lambda one: one.sender,
        subject=lambda one: one_line(one.subject)[:_SUBJECT_WIDTH],
        reason=lambda one: one.reason,
    )
