"""`garant outbox`: the emails that support sends: acknowledgements, replies and notifications."""

from __future__ import annotations

import click

from cli.commands.options import account_option, json_option
from cli.commands.output import print_rows, print_text_record
from shared.contracts.client import SUPPORT, quote_path

app = click.Group(help="View and resend sent emails.")


@app.command("list")
@click.option("--state", type=click.Choice(["waiting", "accepted", "refused", "bounced", "cancelled"]))
@account_option
@click.option("--limit", type=click.IntRange(1, 1_000), default=100, show_default=True)
@json_option
def list_sent_emails(state: str | None, account: str | None, limit: int, as_json: bool) -> None:
    """List sent and queued emails, newest first."""
    columns = ("id", "state", "account", "recipient", "attempts", "created_at", "sent_at", "reason")
    print_rows(SUPPORT.get("/outbox", state=state, account=account, limit=limit), columns, as_json)


@app.command("pending")
@json_option
def list_pending_notifications(as_json: bool) -> None:
    """List notifications for which no email was written yet, and why."""
    columns = ("notification", "account", "state", "recorded_at", "reason")
    print_rows(SUPPORT.get("/notifications/pending"), columns, as_json)


@app.command("show")
@click.argument("email")
@json_option
def show_sent_email(email: str, as_json: bool) -> None:
    """Show a sent email with its text."""
    print_text_record(SUPPORT.get(f"/outbox/{quote_path(email)}"), as_json)


@app.command("resend")
@click.argument("email")
def resend_email(email: str) -> None:
    """Resend a rejected or bounced email."""
    sent = SUPPORT.post(f"/outbox/{quote_path(email)}/resend")
    click.echo(f"{sent['id']} is {sent['state']}")


@app.command("give-up")
@click.argument("email")
def give_up_email(email: str) -> None:
    """Dismiss a rejected or bounced email from the work list."""
    given_up = SUPPORT.post(f"/outbox/{quote_path(email)}/give-up")
    click.echo(f"{given_up['id']} is {given_up['state']}")
