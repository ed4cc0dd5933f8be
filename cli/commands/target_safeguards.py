"""Warnings and confirmations that prevent costly mistakes in commands about targets."""

from __future__ import annotations

import sys
from collections.abc import Collection
from contextlib import redirect_stdout

import click
from click.core import ParameterSource

from cli.terminal.output import is_interactive, one_line, print_table
from garant.client import BILLING, STATUS, RequestRefused
from garant.client.billing.subscriptions import LIST_DEPENDENTS
from garant.client.status.targets import GET_MEASURING
from garant.client.tokens import TokenMissing
from garant.errors import OperatorError
from shared.user_input.errors import UnreadableValue

_NAMED_MOST = 1_000
_MAX_WARNINGS = 20
_TIMEOUT_S = 10

UNMONITORED_EFFECT = (
    "A subscription with such a target is unmeasured except while another of its targets is down, so its "
    "uptime can fall to 0%. A credit that rests on this gap is held for approval."
)


def read_host_and_checks(typed: str | None, checks: tuple[str, ...]) -> tuple[str | None, tuple[str, ...]]:
    """Returns the host and the checks for HOST and --check. If HOST is a URL, a check of that URL is added.
    The default of --check is dropped if HOST is a URL or is left out."""
    from shared.targets.address import check_of_address, read_target_address

    is_default = click.get_current_context().get_parameter_source("checks") is ParameterSource.DEFAULT
    if typed is None:
        return None, () if is_default else checks
    try:
        address = read_target_address(typed)
        own = check_of_address(address)
    except UnreadableValue as error:
        raise OperatorError(f"Invalid value for 'HOST': {error}") from None
    if own is None:
        return address.host, checks
    return address.host, tuple(dict.fromkeys((own.name, *(() if is_default else checks))))


def warn_of_unmonitored(targets: Collection[str], effect: str = "") -> None:
    """Warns of each of `targets` that is not monitored, and then prints `effect`. This is only a warning,
    since monitoring may begin later."""
    from shared.user_input.words import nearest

    try:
        measuring = STATUS._replace(timeout_s=_TIMEOUT_S).call(GET_MEASURING) if targets else {}
    except (RequestRefused, TokenMissing) as error:
        click.echo(f"warning: the targets were not checked: {error}", err=True)
        return
    unmonitored = sorted({one for one in targets if measuring.get(one) != "measured"})
    for target in unmonitored[:_MAX_WARNINGS]:
        if target in measuring:
            reason = "it was removed." if measuring[target] == "removed" else "no location reports on it now."
        elif close := nearest(target, (one for one, state in measuring.items() if state != "removed")):
            reason = f"there is no such target. Did you mean {close}?"
        else:
            reason = "there is no such target. Add it, or correct the id."
        click.echo(one_line(f"warning: {target} is not monitored: {reason}"), err=True)
    if others := unmonitored[_MAX_WARNINGS:]:
        click.echo(f"warning: more targets that are not monitored: {len(others)}", err=True)
    if unmonitored and effect:
        click.echo(effect, err=True)


def confirm_removal(target: str, *, is_confirmed: bool) -> None:
    """Lists the subscriptions that depend on a target, today or later. If there are any, or billing cannot
    tell, it asks for confirmation. It does not ask with `is_confirmed`, or without a terminal."""
    billing = BILLING._replace(timeout_s=_TIMEOUT_S)
    try:
        (found,) = billing.call(LIST_DEPENDENTS, target=target, or_later=True, limit=_NAMED_MOST)
    except (RequestRefused, TokenMissing) as error:
        click.echo(f"warning: cannot tell which subscriptions depend on {target}: {error}", err=True)
    else:
        if not found.count:
            return
        with redirect_stdout(sys.stderr):  # scripts read "removed:" alone from standard output
            click.echo(f"Subscriptions that depend on {target}: {found.count}")
            print_table(
                found.subscriptions,
                subscription=lambda row: row.subscription,
                account=lambda row: row.account,
            )
            click.echo(f"Take {target} out of them, since it will not be monitored. {UNMONITORED_EFFECT}")
    if not is_confirmed and is_interactive():
        click.confirm(f"Remove {target}?", abort=True)
