"""`garant settings`: the vendor's profile, as on the console's Settings screen."""

from __future__ import annotations

from base64 import b64encode
from contextlib import suppress
from typing import Any, BinaryIO

import click

from cli.terminal.options import LANGUAGES, json_option
from cli.terminal.output import print_fields, print_json
from garant.client import BILLING, SUPPORT, RequestRefused
from garant.client.billing.subscriptions import GET_REGION
from garant.client.support.profile import GET_PROFILE, MAX_LOGO_BYTES, UPDATE_PROFILE
from garant.client.tokens import TokenMissing

app = click.Group(help="Set and see your company's names, look and region.")


@app.command("show")
@json_option
def show_settings(as_json: bool) -> None:
    """Show the settings."""
    (print_json if as_json else _print_settings)(dict(SUPPORT.call(GET_PROFILE)))


def _print_settings(settings: dict[str, Any]) -> None:
    print_fields(
        {name: value or ("on" if name == "outage_severity" else "") for name, value in settings.items()}
    )


@app.command("set")
@click.option("--company")
@click.option("--product")
@click.option("--country", help="Its name or code. The default for new customers.")
@click.option("--currency", help="Like EUR. The default for new subscriptions.")
@click.option("--zone", help="Like Europe/Berlin. Your first terms fix it.")
@click.option("--language", help="en, de, fr or it. The default for the status page and new customers.")
@click.option("--languages", help="Like en,de. What the status page and the portal offer; all four if unset.")
@click.option("--colour", "--color", help="Like '#0b5fa5'.")
@click.option("--logo", type=click.File("rb"), help="A PNG, JPEG, WebP or SVG.")
@click.option("--no-logo", is_flag=True, help="Remove the logo.")
@click.option(
    "--outage-severity",
    type=click.Choice(["on", "off"]),
    help="Whether emails that name no severity open as down during their customer's outage.",
)
def set_settings(logo: BinaryIO | None, no_logo: bool, **body: str | None) -> None:
    """Change some settings. An empty value unsets one."""
    content = logo.read(MAX_LOGO_BYTES + 1) if logo else b""
    if logo and (no_logo or not 0 < len(content) <= MAX_LOGO_BYTES):
        raise click.UsageError(f"Give either a logo of up to {MAX_LOGO_BYTES:,} bytes, or --no-logo.")
    if logo or no_logo:
        body["logo_file"] = b64encode(content).decode()
    body["language"] = body["language"] and LANGUAGES.convert(body["language"], None, None)
    if body["outage_severity"] == "on":
        body["outage_severity"] = ""
    saved = dict(SUPPORT.call(UPDATE_PROFILE, body=body))
    _print_settings(saved)
    if body["country"] and (unset := [one for one in ("currency", "zone", "language") if not saved[one]]):
        click.echo(f"warning: the country does not set --{', --'.join(unset)}", err=True)
    with suppress(RequestRefused, TokenMissing):  # billing copies the settings now, or when it starts
        if any(saved.get(name, value) != value for name, value in dict(BILLING.call(GET_REGION)).items()):
            raise click.ClickException(
                "Saved, but billing cannot read the settings. Check GARANT_BILLING_SUPPORT_URL and "
                "GARANT_BILLING_SUPPORT_TOKEN before you add customers."
            )
