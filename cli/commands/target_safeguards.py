"""Checks and confirmations that prevent costly mistakes in commands about targets."""

from __future__ import annotations

import sys
from collections.abc import Collection
from contextlib import redirect_stdout
from typing import TYPE_CHECKING

import click
from click.core import ParameterSource

from cli.terminal.output import is_interactive, one_line, print_table
from garant.client import STATUS, RequestRefused
from garant.client.status.targets import GET_MEASURING, LIST_TARGETS
from garant.client.tokens import TokenMissing
from garant.errors import OperatorError
from shared.user_input.errors import UnreadableValue

if TYPE_CHECKING:
    from shared.targets.removal import TargetUses

_NAMED_MOST = 1_000
_MAX_WARNINGS = 20
_TIMEOUT_S = 10
_ALLOW_UNKNOWN = "If a pipeline adds the target later, add --allow-unknown-targets."

allow_unknown_option = click.option(
    "--allow-unknown-targets",
    "allows_unknown",
    is_flag=True,
    help="Do not check the subscription's targets, because you add them later.",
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


def find_targets(typed: Collection[str], advice: str = _ALLOW_UNKNOWN, *, by_name: bool = True) -> list[str]:
    """Returns the ids of the targets that a person has named for a subscription, by id or else `by_name`.
    Raises OperatorError, which ends with `advice`, if a target is unknown or removed or cannot be checked."""
    from shared.targets.names import TargetNames

    try:
        measuring = STATUS.call(GET_MEASURING) if typed else {}
        # Listing thousands of targets takes seconds, and a measured target is known without the list.
        is_measured = all(measuring.get(one) == "measured" for one in typed)
        known = TargetNames.of_monitored([] if is_measured else STATUS.read_all(LIST_TARGETS), measuring)
    except (RequestRefused, TokenMissing) as error:
        raise OperatorError(f"The targets cannot be checked. {error} {advice}") from None
    for one in typed:
        if not (known.find(one) if by_name else one in known.names):
            problem = (
                f"No monitored target has the id {one!r}." if known.find(one) else known.explain_unknown(one)
            )
            raise OperatorError(f"{problem} See `garant target list`. {advice}")
    return list(dict.fromkeys(filter(None, map(known.find, typed))))


def choose_target() -> list[str]:
    """Returns the target for a subscription that is promised uptime and names none: the only public target,
    or else what the person answers. Without a terminal, raises UsageError instead of asking."""
    from shared.targets.default_target import choose_default_target

    if target := choose_default_target(STATUS.read_all(LIST_TARGETS)):
        click.echo(f"note: the subscription covers {target}, your only public target.", err=True)
        return [target]
    if is_interactive():
        return find_targets([click.prompt("Which target does the promise of uptime cover?", err=True)])
    raise click.UsageError(f"Missing option '--target': uptime is promised. {_ALLOW_UNKNOWN}")


def warn_of_unmonitored(targets: Collection[str]) -> None:
    """Warns of each of `targets` that is not monitored. This is only a warning, since maintenance or a
    correction may concern a target whose monitoring has ended or begins later."""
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


def confirm_removal(uses: TargetUses, replacement: str | None, *, is_confirmed: bool) -> str | None:
    """Previews the removal of a target, and returns the id of its replacement, if any. A `replacement` of ""
    is the answer "none". At a terminal it asks, unless `is_confirmed`. Raises UsageError if a subscription
    would lose its last target and nobody has answered."""
    target, may_ask = uses.target, is_interactive() and not is_confirmed
    if not (uses.subscriptions or uses.products):
        return None
    with redirect_stdout(sys.stderr):  # scripts read "removed:" alone from standard output
        click.echo(f"Subscriptions that depend on {target}: {len(uses.subscriptions)}")
        print_table(
            uses.subscriptions[:_NAMED_MOST],
            subscription=lambda row: row.subscription,
            account=lambda row: row.account,
            last_target=uses.is_last_of,
        )
        for product in uses.products:
            click.echo(one_line(f"The Stripe product {product.name} loses it too."))
        when = "tomorrow, so its downtime of today still counts" if uses.was_down_today else "today"
        click.echo(f"They lose {target} from {when}.")
    if replacement is None and uses.needs_replacement:
        problem = f"{target} is a subscription's last target, and without a target no outage earns a credit."
        if not may_ask:
            raise click.UsageError(f"{problem} Add --replace-with TARGET, or --no-replacement.")
        answer = click.prompt(f'{problem} Name a replacement, or "none"', err=True).strip()
        replacement = "" if answer.lower() == "none" else answer
    if replacement:
        (replacement,) = find_targets([replacement], "Add the replacement first.")
        if replacement == target:
            raise click.UsageError(f"{target} cannot replace itself.")
        click.echo(f"They all get {replacement} instead.", err=True)
    if may_ask:
        click.confirm(f"Remove {target}?", abort=True)
    return replacement or None
