"""`garant webhook`: other systems that the status page posts its announcements to."""

from __future__ import annotations

import click

from cli.commands.options import json_option, key_option
from cli.commands.output import print_fields, print_json, print_rows
from cli.commands.typed_values import URL
from shared.api_client import STATUS, quote_path

app = click.Group(help="Post the status page's announcements to other systems.")


@app.command("add")
@click.argument("url", type=URL)
@click.option("--component", "components", multiple=True, help="Public id of a component; may be repeated.")
@key_option
def add_webhook(url: str, components: tuple[str, ...], key: str | None) -> None:
    """Add a webhook and show its secret, which is not shown again."""
    added = STATUS.post("/hooks", {"url": url, "components": components or None}, key)
    click.echo(f"webhook: {added['hook']}")
    click.echo(f"secret: {added['secret']}")
    click.echo("Verify signatures with the secret (Standard Webhooks). Keep it: it is not shown again.")
    click.echo(f"Try it: garant webhook test {added['hook']}")


@app.command("list")
@json_option
def list_webhooks(as_json: bool) -> None:
    """List webhooks, the oldest first."""
    columns = ("hook", "url", "components", "waiting", "given_up", "stopped")
    print_rows(STATUS.get("/hooks"), columns, as_json, components=lambda row: row["components"] or "all")


@app.command("show")
@click.argument("webhook")
@json_option
def show_webhook(webhook: str, as_json: bool) -> None:
    """Show a webhook and its latest calls."""
    details = STATUS.get(f"/hooks/{quote_path(webhook)}")
    if as_json:
        print_json(details)
        return
    calls = details.pop("calls")
    print_fields({**details, "components": details["components"] or "all"})
    click.echo()
    print_rows(calls, ("call", "announcement", "state", "attempts", "next_attempt_at", "reason"))


@app.command("test")
@click.argument("webhook")
def test_webhook(webhook: str) -> None:
    """Send a test to a webhook, and re-enable it if it was stopped."""
    call = STATUS.post(f"/hooks/{quote_path(webhook)}/test")["call"]
    click.echo(f"{call} is being sent. See the result with: garant webhook show {webhook}")


@app.command("remove")
@click.argument("webhook")
def remove_webhook(webhook: str) -> None:
    """Remove a webhook and drop its queued announcements."""
    STATUS.delete(f"/hooks/{quote_path(webhook)}")
    click.echo(f"removed: {webhook}")
