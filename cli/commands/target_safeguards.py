"""What keeps `garant target add` and `remove` from a costly slip."""

from __future__ import annotations

import sys
from contextlib import redirect_stdout

import click
from click.core import ParameterSource

from cli.commands.output import is_interactive, print_rows
from shared.api_client import BILLING, RequestRefused
from shared.errors import OperatorError
from shared.tokens import TokenMissing
from shared.user_input.errors import UnreadableValue

_NAMED_MOST = 1_000
_BILLING_TIMEOUT_S = 10

UNMONITORED_EFFECT = (
    "A subscription with such a target is unmeasured except while another of its targets is down, so its "
    "uptime can fall to 0%. A credit that rests on this gap is held for approval."
)


def read_host_and_checks(typed: str, checks: tuple[str, ...]) -> tuple[str, tuple[str, ...]]:
    """The host in a host or URL, and what to check. A URL is probed as it is, in place of the default of
    --check and beside those that were given."""
    from shared.target_address import check_of_address, read_target_address

    try:
        address = read_target_address(typed)
        own = check_of_address(address)
    except UnreadableValue as error:
        raise OperatorError(f"Invalid value for 'HOST': {error}") from None
    if own is None:
        return address.host, checks
    is_default = click.get_current_context().get_parameter_source("checks") is ParameterSource.DEFAULT
    return address.host, tuple(dict.fromkeys((own.name, *(() if is_default else checks))))


def confirm_removal(target: str, *, is_confirmed: bool) -> None:
    """Names the subscriptions that depend on a target, today or later. Somebody at a terminal is then asked;
    a script goes on."""
    billing = BILLING._replace(timeout_s=_BILLING_TIMEOUT_S)
    try:
        (found,) = billing.get("/dependents", target=target, or_later=True, limit=_NAMED_MOST)
    except (RequestRefused, TokenMissing) as error:
        click.echo(f"warning: cannot tell which subscriptions depend on {target}: {error}", err=True)
    else:
        if not found["count"]:
            return
        with redirect_stdout(sys.stderr):  # scripts read "removed:" alone from standard output
            click.echo(f"Subscriptions that depend on {target}: {found['count']}")
            print_rows(found["subscriptions"], ("subscription", "account"))
            click.echo("Once it is removed, its outages are no longer measured or credited.")
    if not is_confirmed and is_interactive():
        click.confirm(f"Remove {target}?", abort=True)
