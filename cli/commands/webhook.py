"""`garant webhook`: manages the webhooks that send announcements and staff alerts to other systems."""

from __future__ import annotations

import click

from cli.terminal.options import LANGUAGES, json_option, key_option
from cli.terminal.output import print_fields, print_json, print_table
from cli.terminal.typed_values import URL
from garant.client import STATUS
from garant.client.status.webhooks import (
    ADD_WEBHOOK,
    GET_WEBHOOK,
    LIST_WEBHOOKS,
    REMOVE_WEBHOOK,
    TEST_WEBHOOK,
    WebhookResponse,
    hide_signature,
)
from shared.alerts.kinds import parse_kinds

app = click.Group(help="Post the status page's announcements, and alerts for staff, to other systems.")


def _read_kinds(_context: click.Context, _option: click.Parameter, texts: tuple[str, ...]) -> tuple[str, ...]:
    try:
        return parse_kinds(",".join(texts)) if texts else ()
    except ValueError as error:
        raise click.BadParameter(str(error)) from None


@app.command("add")
@click.argument("url", type=URL)
@click.option("--component", "components", multiple=True, help="Public id of a component; may be repeated.")
@click.option(
    "--alerts",
    metavar="KINDS",
    multiple=True,
    callback=_read_kinds,
    help="Post alerts for staff instead of announcements: all, or some of target,ticket,budget,outage. They "
    "name private targets, customers and credits.",
)
@click.option("--announcements", is_flag=True, help="With --alerts: post the page's announcements, too.")
@click.option(
    "--format",
    "form",
    type=click.Choice(["json", "slack", "mattermost", "teams"], case_sensitive=False),
    default="json",
    help="slack or mattermost: messages for an incoming webhook of either. teams: cards for a workflow in "
    "Microsoft Teams. Default: json.",
)
@click.option("--language", type=LANGUAGES, help="Of such messages. Default: the status page's.")
@key_option
def add_webhook(
    url: str,
    components: tuple[str, ...],
    key: str | None,
    alerts: tuple[str, ...] = (),
    announcements: bool = False,
    form: str = "json",
    language: str | None = None,
) -> None:
    """Add a webhook and show its secret, which is not shown again."""
    body = {
        "url": url,
        "components": components or None,
        "alerts": alerts or None,
        "announcements": announcements or None,
        "format": {"json": None, "mattermost": "slack"}.get(form, form),
        "language": language,
    }
    added = STATUS.call(ADD_WEBHOOK, body=body, key=key)
    click.echo(f"webhook: {added.hook}")
    if added.warning:
        click.echo(f"warning: {added.warning}", err=True)
    if form == "json":
        click.echo(f"secret: {added.secret}")
        click.echo("Verify signatures with the secret (Standard Webhooks). Keep it: it is not shown again.")
    elif not alerts:
        click.echo("It gets the page's announcements. For alerts to staff, add one with --alerts all.")
    click.echo(f"Try it: garant webhook test {added.hook}")


@app.command("list")
@json_option
def list_webhooks(as_json: bool) -> None:
    """List webhooks, the oldest first."""
    print_table(
        STATUS.call(LIST_WEBHOOKS),
        as_json,
        hook=lambda row: row.hook,
        url=lambda row: hide_signature(row.url),
        components=_components,
        waiting=lambda row: row.waiting,
        given_up=lambda row: row.given_up,
        stopped=lambda row: row.stopped,
        alerts=lambda row: row.alerts or "none",
        format=lambda row: row.format,
    )


def _components(webhook: WebhookResponse) -> object:
    return webhook.components or ("all" if webhook.announcements else "none")


@app.command("show")
@click.argument("webhook")
@json_option
def show_webhook(webhook: str, as_json: bool) -> None:
    """Show a webhook and its latest calls."""
    details = STATUS.call(GET_WEBHOOK, webhook)
    if as_json:
        print_json(details)
        return
    print_fields(dict(details, url=hide_signature(details.url), components=_components(details), calls=None))
    click.echo()
    print_table(
        details.calls,
        call=lambda row: row.call,
        announcement=lambda row: row.announcement,
        state=lambda row: row.state,
        attempts=lambda row: row.attempts,
        next_attempt_at=lambda row: row.next_attempt_at,
        reason=lambda row: row.reason,
    )


@app.command("test")
@click.argument("webhook")
def test_webhook(webhook: str) -> None:
    """Send a test to a webhook, and re-enable it if it was stopped."""
    call = STATUS.call(TEST_WEBHOOK, webhook).call
    click.echo(f"{call} is being sent. See the result with: garant webhook show {webhook}")


@app.command("remove")
@click.argument("webhook")
def remove_webhook(webhook: str) -> None:
    """Remove a webhook and drop its queued announcements."""
    STATUS.call(REMOVE_WEBHOOK, webhook)
    click.echo(f"removed: {webhook}")
