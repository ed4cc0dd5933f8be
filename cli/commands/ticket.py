"""`garant ticket`: support's work list and tickets."""

from __future__ import annotations

import base64
import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import click
from rich.console import Console, RenderableType
from rich.text import Text

from cli.commands.worklist import format_resolution, format_sla_status, format_worklist
from cli.outages.options import yes_option
from cli.terminal.options import SEVERITIES, account_option, at_option, json_option, key_option
from cli.terminal.output import format_time, is_interactive, one_line, print_json, print_table, print_text
from cli.terminal.typed_values import ADDRESSES, INSTANT, MINUTES
from garant.client import BILLING, SUPPORT, RequestRefused
from garant.client.billing.credits import GET_CREDIT
from garant.client.endpoint import Endpoint
from garant.client.support.inbox import MessageWithFiles
from garant.client.support.outbox import EmailWithText
from garant.client.support.tickets import (
    ADD_NOTE,
    CHANGE_REQUESTER,
    CHANGE_SEVERITY,
    CHANGE_STATUS,
    CHOOSE_PARTICIPANT,
    CLASSIFY_TICKET,
    CORRECT_WORK,
    GET_TICKET,
    LIST_TICKETS,
    LOG_WORK,
    MERGE_TICKETS,
    OPEN_TICKET,
    REASSIGN_TICKET,
    RESPOND,
    WITHDRAW_TICKET,
    Note,
    PreviewedTicket,
    Ticket,
    TicketDetails,
    WithdrawalPreview,
)
from garant.client.support.worklist import GET_WORKLIST, Worklist
from garant.client.tokens import TokenMissing

app = click.Group(help="View, reply to, classify and close tickets; log time.")

_KINDS = click.Choice(["account", "bug", "global", "unclassified"])
_REFRESH_S = 2.0
_dry_run_option = click.option("--dry-run", is_flag=True, help="Only show the effect.")
_attach_option = click.option(
    "--attach",
    "files",
    metavar="FILE",
    multiple=True,
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="A file to attach; may be repeated.",
)


@app.command("worklist")
@click.option("--watch", is_flag=True, help="Update it every 2 seconds until Ctrl-C.")
@json_option
def show_worklist(watch: bool, as_json: bool) -> None:
    """Show what is due next, the most urgent first."""
    worklist = SUPPORT.call(GET_WORKLIST)
    if as_json:
        print_json(worklist)
    elif watch:
        _watch(worklist)
    else:
        Console().print(format_worklist(worklist))


def _watch(worklist: Worklist) -> None:
    from rich.live import Live  # the other commands start without it

    console, first = Console(), format_worklist(worklist)
    with (
        suppress(KeyboardInterrupt),
        Live(first, console=console, screen=console.is_terminal, auto_refresh=False) as live,
    ):
        while True:
            time.sleep(_REFRESH_S)
            live.update(_latest_worklist(), refresh=True)


def _latest_worklist() -> RenderableType:
    try:
        return format_worklist(SUPPORT.call(GET_WORKLIST))
    except RequestRefused as error:
        return Text(f"{error}\nTrying again every {_REFRESH_S:.0f} seconds; press Ctrl-C to stop.")


@app.command("list")
@click.option("--status", type=click.Choice(["open", "closed", "withdrawn"]))
@account_option
@click.option("--search", metavar="WORDS", help="Search emails, notes and contacts for these words.")
@json_option
def list_tickets(status: str | None, account: str | None, search: str | None, as_json: bool) -> None:
    """List tickets, newest first."""
    tickets = SUPPORT.call(LIST_TICKETS, status=status, account=account, q=search)
    print_table(
        tickets,
        as_json,
        ticket=lambda one: one.ticket,
        account=lambda one: one.account,
        severity=lambda one: one.severity,
        kind=lambda one: one.kind,
        status=lambda one: one.status,
        sla_status=format_sla_status,
        due_at=lambda one: format_time(one.due_at),
        **({"resolution_due": format_resolution} if any(one.resolution for one in tickets) else {}),
        subject=lambda one: one.subject,
    )


@app.command("show")
@click.argument("ticket")
@json_option
def show_ticket(ticket: str, as_json: bool) -> None:
    """Show a ticket with its emails, work and events."""
    details = SUPPORT.call(GET_TICKET, ticket)
    if as_json:
        print_json(details)
        return
    _print_status(details)
    print_text(details.subject)
    _print_participants(details)
    for at, heading, written in sorted(_list_texts(details), key=lambda one: one[0]):
        click.echo(f"\n{format_time(at)} {one_line(heading)}")
        print_text(written.text, indent="  ")
        for file in written.attachments:
            click.echo(f"  attached: {one_line(file.name)}")
    if details.work:
        click.echo("\nwork")
        print_table(
            details.work,
            entry=lambda one: one.entry,
            minutes=lambda one: one.minutes,
            at=lambda one: format_time(one.at),
            description=lambda one: one.description,
        )
    click.echo("\nevents")
    print_table(
        details.events,
        event=lambda one: one.event["type"],
        at=lambda one: one.event.get("at") or one.event.get("received_at"),
        recorded_at=lambda one: format_time(one.recorded_at),
        published_at=lambda one: format_time(one.published_at),
    )


def _print_participants(ticket: TicketDetails) -> None:
    if ticket.recipient:
        click.echo(one_line(f"replies go to: {', '.join([ticket.recipient.address, *ticket.copies_to])}"))
        if left_out := [one for one in ticket.others if one not in ticket.copies_to]:
            click.echo(one_line(f"not to: {', '.join(left_out)}"))
    elif ticket.possible_requesters:
        command = f"garant ticket requester {ticket.ticket} {ticket.possible_requesters[0].address}"
        click.echo(one_line(f"replies go to nobody; choose a requester, such as with: {command}"))


def _list_texts(ticket: TicketDetails) -> Iterator[tuple[int, str, MessageWithFiles | EmailWithText | Note]]:
    """Yields the emails and notes of a ticket as (time, heading, record)."""
    for message in ticket.messages:
        sender = message.sender or "(erased)"
        state = "internal note, not sent to the customer" if message.is_note else message.state
        yield message.received_at, f"email {message.message} from {sender}, {state}", message
    for email in ticket.emails:
        reason = f" ({email.reason})" if email.reason else ""
        heading = f"{email.id} to {email.recipient or '(erased)'}, {email.state}{reason}"
        yield email.created_at, heading, email
    for note in ticket.notes:
        yield note.at, f"note by {note.author or 'a program'}", note


@app.command("open")
@click.option("--account", required=True, help="The account of the customer.")
@click.option("--severity", type=SEVERITIES, required=True)
@click.option(
    "--subscription",
    help="The subscription that the ticket is about; the contact's or account's if left out.",
)
@click.option("--kind", type=_KINDS)
@click.option("--contact", help="The contact who made the request.")
@click.option("--subject")
@click.option("--text", help="A description, saved as an internal note.")
@_attach_option
@click.option(
    "--received-at", type=INSTANT, metavar="INSTANT", help="When the request reached you; now if left out."
)
@click.option("--ticket", help="An id that you choose.")
@click.option(
    "--acknowledge/--no-acknowledge",
    default=True,
    help="Whether the contact gets an email that says when the first response is due.",
)
@key_option
def open_ticket(key: str | None, files: tuple[Path, ...], **ticket: Any) -> None:
    """Open a ticket for a phone call or a conversation."""
    _print_status(SUPPORT.call(OPEN_TICKET, body={**ticket, "attachments": _read_files(files)}, key=key))


@app.command("respond")
@click.argument("ticket")
@click.option("--text", help="The reply, which is emailed to the customer; - reads standard input.")
@_attach_option
@click.option(
    "--copy-to",
    type=ADDRESSES,
    metavar="ADDRESS",
    multiple=True,
    help="A Cc recipient, in place of those in the ticket; may be repeated.",
)
@click.option(
    "--keep-open", is_flag=True, help="Keep the ticket on Today instead of waiting for the customer."
)
@at_option
@key_option
def respond_to_ticket(
    ticket: str,
    text: str | None,
    files: tuple[Path, ...],
    copy_to: tuple[list[Any], ...],
    at: str | None,
    key: str | None,
    keep_open: bool = False,
) -> None:
    """Reply to a ticket by email.

    Without --text, it only records the first response.
    """
    text = sys.stdin.read() if text == "-" else text
    copies_to = [one.address for given in copy_to for one in given] or None
    reply = {"text": text, "attachments": _read_files(files), "copies_to": copies_to}
    _act(RESPOND, ticket, key=key, at=at, keep_open=keep_open or None, **reply)


@app.command("exclude")
@click.argument("ticket")
@click.argument("address", type=ADDRESSES)
def exclude_participants(ticket: str, address: list[Any]) -> None:
    """Stop sending a ticket's replies to somebody in Cc."""
    _choose_participants(ticket, address, gets_replies=False)


@app.command("include")
@click.argument("ticket")
@click.argument("address", type=ADDRESSES)
def include_participants(ticket: str, address: list[Any]) -> None:
    """Send a ticket's replies to one of its participants.

    This lasts until an email from the customer leaves them out.
    """
    _choose_participants(ticket, address, gets_replies=True)


def _choose_participants(ticket: str, people: list[Any], *, gets_replies: bool) -> None:
    for one in people:
        choice = {"address": one.address, "gets_replies": gets_replies}
        _print_participants(SUPPORT.call(CHOOSE_PARTICIPANT, ticket, body=choice))


@app.command("requester")
@click.argument("ticket")
@click.argument("address")
def change_requester(ticket: str, address: str) -> None:
    """Give a ticket another requester.

    ADDRESS belongs to a contact of the customer, or to somebody who has written in the ticket.
    """
    _print_participants(SUPPORT.call(CHANGE_REQUESTER, ticket, body={"address": address}))


@app.command("note")
@click.argument("ticket")
@click.argument("text", required=False)
@_attach_option
@at_option
@key_option
def add_note(ticket: str, text: str | None, files: tuple[Path, ...], at: str | None, key: str | None) -> None:
    """Add an internal note, which customers do not see."""
    _act(ADD_NOTE, ticket, key=key, text=text, attachments=_read_files(files), at=at)


@app.command("classify")
@click.argument("ticket")
@click.argument("kind", type=_KINDS)
@at_option
@key_option
def classify_ticket(ticket: str, kind: str, at: str | None, key: str | None) -> None:
    """Set the ticket's kind.

    Only work on tickets of kind `account` uses up the quota.
    """
    _act(CLASSIFY_TICKET, ticket, key=key, kind=kind, at=at)


@app.command("severity")
@click.argument("ticket")
@click.argument("severity", type=SEVERITIES)
@at_option
@key_option
def change_severity(ticket: str, severity: str, at: str | None, key: str | None) -> None:
    """Change the ticket's severity, and with it the deadline."""
    _act(CHANGE_SEVERITY, ticket, key=key, severity=severity, at=at)


@app.command("log")
@click.argument("ticket")
@click.argument("minutes", type=MINUTES)
@click.option("--entry", help="An id that you choose; the next number if left out.")
@click.option("--description", help="What was done. The customer reads it in the portal.")
@click.option("--kind", type=_KINDS, help="Also set the ticket's kind. A terminal asks if that is needed.")
@at_option
@key_option
def log_work(
    ticket: str, minutes: int, entry: str | None, at: str | None, key: str | None, **more: Any
) -> None:
    """Log time spent on a ticket.

    MINUTES is a number, or a duration such as 1.5h or 1:30.
    """
    body = {"minutes": minutes, "entry": entry, "at": at, **more}
    if body["kind"] is None and is_interactive():
        details = SUPPORT.call(GET_TICKET, ticket)
        if details.kind == "unclassified" and details.has_quota:
            body["kind"] = click.prompt("Only `account` uses up the quota. Kind of ticket", type=_KINDS)
    logged = SUPPORT.call(LOG_WORK, ticket, body=body, key=key)
    click.echo(f"logged: {minutes} min on {logged.ticket} as entry {logged.entry}")
    if logged.kind == "unclassified" and logged.has_quota:
        click.echo(
            "The ticket has no kind yet, so this does not count. Run: garant ticket classify "
            f"{logged.ticket} KIND"
        )


@app.command("correct")
@click.argument("ticket")
@click.argument("entry")
@click.argument("minutes", type=MINUTES)
@click.option("--at", type=INSTANT, metavar="INSTANT", help="The corrected date of the work.")
@click.option("--description", help='The new description, which the customer reads; "" removes it.')
@key_option
def correct_work(ticket: str, entry: str, minutes: int, at: str | None, key: str | None, **more: Any) -> None:
    """Correct a time entry."""
    _act(CORRECT_WORK, ticket, key=key, entry=entry, minutes=minutes, at=at, **more)


@app.command("close")
@click.argument("ticket")
@at_option
@key_option
def close_ticket(ticket: str, at: str | None, key: str | None) -> None:
    """Close a ticket.

    This does not count as a response.
    """
    _act(CHANGE_STATUS, ticket, "close", key=key, at=at)


@app.command("reopen")
@click.argument("ticket")
@at_option
@key_option
def reopen_ticket(ticket: str, at: str | None, key: str | None) -> None:
    """Reopen a closed ticket."""
    _act(CHANGE_STATUS, ticket, "reopen", key=key, at=at)


@app.command("withdraw")
@click.argument("ticket")
@click.option("--spam", is_flag=True, help="It was no request: it loses its missed deadlines and its credit.")
@at_option
@key_option
@_dry_run_option
@yes_option
def withdraw_ticket(ticket: str, key: str | None, yes: bool, **body: Any) -> None:
    """Withdraw a ticket: no response is due.

    Use this if the customer no longer needs help. Without --spam, a missed deadline stays missed.
    """
    _preview_and_act(WITHDRAW_TICKET, ticket, body, key, yes=yes)


@app.command("assign")
@click.argument("ticket")
@click.argument("account")
@click.option("--subscription", help="The subscription that the ticket is about.")
@click.option("--contact", help="The contact who made the request.")
def assign_ticket(ticket: str, **owner: Any) -> None:
    """Move a ticket to another account.

    The ticket is withdrawn, and a new one with the same time of receipt is opened for the other account.
    A ticket that is moved back gets everything that it had there.
    """
    _act(REASSIGN_TICKET, ticket, **owner)


@app.command("merge")
@click.argument("ticket")
@click.argument("other")
@_dry_run_option
@yes_option
def merge_tickets(ticket: str, other: str, dry_run: bool, yes: bool) -> None:
    """Merge two tickets about the same issue.

    One ticket stays, normally the one with the earlier deadline. It receives the emails, notes and work of
    the other. A terminal is asked first if that takes away a missed deadline.
    """
    _preview_and_act(MERGE_TICKETS, ticket, {"ticket": other, "dry_run": dry_run}, None, yes=yes)


def _preview_and_act(
    endpoint: Endpoint[PreviewedTicket], ticket: str, body: dict[str, Any], key: str | None, *, yes: bool
) -> None:
    """Makes a change after its preview, which goes to standard error unless this is a dry run."""
    if preview := SUPPORT.call(endpoint, ticket, body=body | {"dry_run": True}).preview:
        for line in _describe_preview(preview):
            click.echo(line, err=not body["dry_run"])
    if body["dry_run"]:
        click.echo("Nothing was changed: this is a dry run.")
        return
    if preview and not yes and is_interactive():
        body["previewed"] = preview.digest
        if preview.lifted:
            click.confirm("Continue?", abort=True)
    _print_status(SUPPORT.call(endpoint, ticket, body=body, key=key))


def _describe_preview(preview: WithdrawalPreview) -> Iterator[str]:
    if preview.stays:
        due = f"first response due {format_time(preview.due_at)}, " if preview.due_at else ""
        yield f"{preview.stays} stays: {due}{preview.response or 'no deadline'}."
    for miss in preview.lifted:
        is_shorter = miss.deadline == "delay"
        effect = "is answered less late" if is_shorter else f"loses its missed {miss.deadline} deadline"
        with suppress(RequestRefused, TokenMissing):  # there is no credit, or no access to billing
            if miss.credit and (credit := BILLING.call(GET_CREDIT, miss.credit)).granted != "0.00":
                fate = "may be lowered" if is_shorter else "is taken back"
                effect += f", and its credit of {credit.currency} {credit.granted} {fate}"
        yield f"{miss.ticket} {effect}. The customer sees that as a late fact."


def _read_files(files: tuple[Path, ...]) -> list[dict[str, str]]:
    return [{"name": file.name, "content": base64.b64encode(file.read_bytes()).decode()} for file in files]


def _act(endpoint: Endpoint[Ticket], *ids: str, key: str | None = None, **body: Any) -> None:
    _print_status(SUPPORT.call(endpoint, *ids, body=body, key=key))


def _print_status(ticket: Ticket) -> None:
    due = f", first response due {format_time(ticket.due_at)}" if ticket.due_at else ""
    due += f", resolution due {format_resolution(ticket)}" if ticket.resolution else ""
    click.echo(
        f"{ticket.ticket} of {ticket.account}: {ticket.severity}, {ticket.kind}, "
        f"{format_sla_status(ticket)}{due}"
    )
