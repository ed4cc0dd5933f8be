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

from cli.commands.options import SEVERITIES, account_option, at_option, json_option, key_option
from cli.commands.output import one_line, print_json, print_rows, print_text
from cli.commands.typed_values import ADDRESSES, INSTANT, MINUTES
from cli.commands.worklist import format_sla_status, format_worklist
from shared.contracts.client import SUPPORT, RequestRefused, quote_path

app = click.Group(help="View, reply to, classify and close tickets; log time.")

_KINDS = click.Choice(["account", "bug", "global", "unclassified"])
_REFRESH_S = 2.0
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
    worklist = SUPPORT.get("/worklist")
    if as_json:
        print_json(worklist)
    elif watch:
        _watch(worklist)
    else:
        Console().print(format_worklist(worklist))


def _watch(worklist: dict[str, Any]) -> None:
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
        return format_worklist(SUPPORT.get("/worklist"))
    except RequestRefused as error:
        return Text(f"{error}\nTrying again every {_REFRESH_S:.0f} seconds; press Ctrl-C to stop.")


@app.command("list")
@click.option("--status", type=click.Choice(["open", "closed", "withdrawn"]))
@account_option
@click.option("--search", metavar="WORDS", help="Search emails, notes and contacts for these words.")
@json_option
def list_tickets(status: str | None, account: str | None, search: str | None, as_json: bool) -> None:
    """List tickets, newest first."""
    columns = ("ticket", "account", "severity", "kind", "status", "sla_status", "due_at", "subject")
    tickets = SUPPORT.get("/tickets", status=status, account=account, q=search)
    print_rows(tickets, columns, as_json, sla_status=format_sla_status)


@app.command("show")
@click.argument("ticket")
@json_option
def show_ticket(ticket: str, as_json: bool) -> None:
    """Show a ticket with its emails, work and events."""
    details = SUPPORT.get(f"/tickets/{quote_path(ticket)}")
    if as_json:
        print_json(details)
        return
    _print_status(details)
    print_text(details["subject"])
    _print_participants(details)
    for at, heading, written in sorted(_list_texts(details), key=lambda one: one[0]):
        click.echo(f"\n{at} {one_line(heading)}")
        print_text(written["text"], indent="  ")
        for file in written["attachments"]:
            click.echo(f"  attached: {one_line(file['name'])}")
    if details["work"]:
        click.echo("\nwork")
        print_rows(details["work"], ("entry", "minutes", "at"))
    click.echo("\nevents")
    print_rows(
        details["events"],
        ("event", "at", "recorded_at", "published_at"),
        event=lambda row: row["event"]["type"],
        at=lambda row: row["event"].get("at") or row["event"].get("received_at"),
    )


def _print_participants(ticket: dict[str, Any]) -> None:
    if ticket["recipient"]:
        copies = ticket.get("copies_to", [])  # an older support service sends none by itself
        click.echo(one_line(f"replies go to: {', '.join([ticket['recipient']['address'], *copies])}"))
        if left_out := [one for one in ticket["others"] if one not in copies]:
            click.echo(one_line(f"not to: {', '.join(left_out)}"))


def _list_texts(ticket: dict[str, Any]) -> Iterator[tuple[str, str, dict[str, Any]]]:
    """The emails and notes of a ticket, each with its time and what it is."""
    for email in ticket["messages"]:
        sender = email["sender"] or "(erased)"
        state = "internal note, not sent to the customer" if email.get("is_note") else email["state"]
        yield email["received_at"], f"email {email['message']} from {sender}, {state}", email
    for email in ticket["emails"]:
        reason = f" ({email['reason']})" if email["reason"] else ""
        heading = f"{email['id']} to {email['recipient'] or '(erased)'}, {email['state']}{reason}"
        yield email["created_at"], heading, email
    for note in ticket["notes"]:
        yield note["at"], f"note by {note['author'] or 'a program'}", note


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
    _print_status(SUPPORT.post("/tickets", {**ticket, "attachments": _read_files(files)}, key))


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
@at_option
@key_option
def respond_to_ticket(
    ticket: str,
    text: str | None,
    files: tuple[Path, ...],
    copy_to: tuple[list[Any], ...],
    at: str | None,
    key: str | None,
) -> None:
    """Reply to a ticket by email.

    Without --text, it only records the first response.
    """
    text = sys.stdin.read() if text == "-" else text
    copies_to = [one.address for given in copy_to for one in given] or None
    _act(ticket, "response", key, text=text, attachments=_read_files(files), copies_to=copies_to, at=at)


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
    """Send a ticket's replies to somebody in its thread."""
    _choose_participants(ticket, address, gets_replies=True)


def _choose_participants(ticket: str, people: list[Any], *, gets_replies: bool) -> None:
    for one in people:
        choice = {"address": one.address, "gets_replies": gets_replies}
        _print_participants(SUPPORT.post(f"/tickets/{quote_path(ticket)}/participants", choice))


@app.command("note")
@click.argument("ticket")
@click.argument("text", required=False)
@_attach_option
@at_option
@key_option
def add_note(ticket: str, text: str | None, files: tuple[Path, ...], at: str | None, key: str | None) -> None:
    """Add an internal note, which customers do not see."""
    _act(ticket, "notes", key, text=text, attachments=_read_files(files), at=at)


@app.command("classify")
@click.argument("ticket")
@click.argument("kind", type=_KINDS)
@at_option
@key_option
def classify_ticket(ticket: str, kind: str, at: str | None, key: str | None) -> None:
    """Set the ticket's kind.

    Only work on tickets of kind `account` uses up the quota.
    """
    _act(ticket, "kind", key, kind=kind, at=at)


@app.command("severity")
@click.argument("ticket")
@click.argument("severity", type=SEVERITIES)
@at_option
@key_option
def change_severity(ticket: str, severity: str, at: str | None, key: str | None) -> None:
    """Change the ticket's severity, and with it the deadline."""
    _act(ticket, "severity", key, severity=severity, at=at)


@app.command("log")
@click.argument("ticket")
@click.argument("minutes", type=MINUTES)
@click.option("--entry", help="An id that you choose; the next number if left out.")
@at_option
@key_option
def log_work(ticket: str, minutes: int, entry: str | None, at: str | None, key: str | None) -> None:
    """Log time spent on a ticket.

    MINUTES is a number, or a duration such as 1.5h or 1:30.
    """
    body = {"minutes": minutes, "entry": entry, "at": at}
    logged = SUPPORT.post(f"/tickets/{quote_path(ticket)}/work", body, key)
    click.echo(f"logged: {minutes} min on {logged['ticket']} as entry {logged['entry']}")
    if logged["kind"] == "unclassified" and logged.get("has_quota", True):  # an older support does not say
        click.echo(
            "The ticket has no kind yet, so this does not count. Run: garant ticket classify "
            f"{logged['ticket']} KIND"
        )


@app.command("correct")
@click.argument("ticket")
@click.argument("entry")
@click.argument("minutes", type=MINUTES)
@click.option("--at", type=INSTANT, metavar="INSTANT", help="The corrected date of the work.")
@key_option
def correct_work(ticket: str, entry: str, minutes: int, at: str | None, key: str | None) -> None:
    """Correct a time entry."""
    _act(ticket, "work/corrections", key, entry=entry, minutes=minutes, at=at)


@app.command("close")
@click.argument("ticket")
@at_option
@key_option
def close_ticket(ticket: str, at: str | None, key: str | None) -> None:
    """Close a ticket.

    This does not count as a response.
    """
    _act(ticket, "close", key, at=at)


@app.command("reopen")
@click.argument("ticket")
@at_option
@key_option
def reopen_ticket(ticket: str, at: str | None, key: str | None) -> None:
    """Reopen a closed ticket."""
    _act(ticket, "reopen", key, at=at)


@app.command("withdraw")
@click.argument("ticket")
@at_option
@key_option
def withdraw_ticket(ticket: str, at: str | None, key: str | None) -> None:
    """Withdraw a ticket: no response is due.

    Use this if the customer has withdrawn the request, or if it is spam.
    """
    _act(ticket, "withdraw", key, at=at)


@app.command("assign")
@click.argument("ticket")
@click.argument("account")
@click.option("--subscription", help="The subscription that the ticket is about.")
@click.option("--contact", help="The contact who made the request.")
def assign_ticket(ticket: str, **owner: Any) -> None:
    """Move a ticket to another account.

    The ticket is withdrawn, and a new one with the same time of receipt is opened for the other account.
    """
    _act(ticket, "assign", None, **owner)


@app.command("merge")
@click.argument("ticket")
@click.argument("other")
def merge_tickets(ticket: str, other: str) -> None:
    """Merge two tickets about the same issue.

    The one whose first response is due first stays, or else the older one. Emails, notes and work of the
    other move there.
    """
    _print_status(SUPPORT.post(f"/tickets/{quote_path(ticket)}/merge", {"ticket": other}))


def _read_files(files: tuple[Path, ...]) -> list[dict[str, str]]:
    return [{"name": file.name, "content": base64.b64encode(file.read_bytes()).decode()} for file in files]


def _act(ticket: str, action: str, key: str | None, **body: Any) -> None:
    _print_status(SUPPORT.post(f"/tickets/{quote_path(ticket)}/{action}", body, key))


def _print_status(ticket: dict[str, Any]) -> None:
    due = f", first response due {ticket['due_at']}" if ticket["due_at"] else ""
    click.echo(
        f"{ticket['ticket']} of {ticket['account']}: {ticket['severity']}, {ticket['kind']}, "
        f"{format_sla_status(ticket)}{due}"
    )
