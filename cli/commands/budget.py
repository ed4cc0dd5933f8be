"""`garant budget`: the downtime that the current period still allows, and what a breach would cost."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

import click

from cli.commands.target_safeguards import warn_of_unmonitored
from cli.terminal.options import json_option
from cli.terminal.output import one_line, print_json, print_table
from garant.client import STATUS
from garant.client.endpoint import Endpoint
from garant.client.status.budgets import (
    LIST_ACCOUNT_BUDGETS,
    LIST_BUDGET_CAUSES,
    LIST_BUDGETS,
    Budget,
    BudgetCause,
    Stake,
)
from garant.money import format_amount
from garant.time import format_instant
from shared.locales.durations import format_downtime

_SHOWN_MOST = 30


@click.command()
@click.argument("account", required=False)
@click.option("--target", help="List the subscriptions that depend on this target.")
@click.option(
    "--used",
    "used_percent",
    type=click.IntRange(min=0),
    metavar="PERCENT",
    help="List the subscriptions that have used at least this share of their budget.",
)
@click.option("--all", "shows_all", is_flag=True, help=f"Show every line, not only the first {_SHOWN_MOST}.")
@json_option
def budget(
    account: str | None, target: str | None, used_percent: int | None, shows_all: bool, as_json: bool
) -> None:
    """Show the downtime left, and what a breach would cost.

    Without ACCOUNT or a filter, there is one line for each target whose downtime uses up error budgets, the
    most urgent first. JSON always has every matching subscription, with times in ms.
    """
    query = {"account": account, "target": target, "used_percent": used_percent}
    if as_json or account is not None:
        budgets = _read(LIST_BUDGETS, query, shows_all=True)
        if account is not None and not budgets:  # a mistyped account must not look like one without a promise
            STATUS.call(LIST_ACCOUNT_BUDGETS, account)
        if as_json:
            print_json(budgets)
        else:
            _print_account(budgets)
    elif target is None and used_percent is None:
        _print_causes(_read(LIST_BUDGET_CAUSES, {}, shows_all), shows_all)
    else:
        _print_subscriptions(budgets := _read(LIST_BUDGETS, query, shows_all), shows_all)
        if target and not budgets:
            warn_of_unmonitored([target])


def _read[Row: (Budget, BudgetCause)](
    endpoint: Endpoint[list[Row]], query: dict[str, Any], shows_all: bool
) -> list[Row]:
    if shows_all:
        return STATUS.read_all(endpoint, **query)
    return STATUS.call(endpoint, **query, limit=_SHOWN_MOST + 1)


def _print_causes(causes: list[BudgetCause], shows_all: bool) -> None:
    if not causes:
        click.echo("No error budgets. A subscription has one once it has a target and an uptime promise.")
        return
    print_table(
        causes if shows_all else causes[:_SHOWN_MOST],
        target=lambda row: row.target or "(no downtime)",
        now=lambda row: None if row.down_since is None else "down",
        customers=lambda row: row.customers,
        used=lambda row: f"{row.used_percent}%",
        left=lambda row: format_downtime(row.left_ms or 0),
        breached=lambda row: row.missed or None,
        at_stake=lambda row: _sums(row, lambda stake: stake.first_credit),
        expected_credits=lambda row: _sums(row, lambda stake: stake.expected_credit),
    )
    _note_more(causes, shows_all)
    _warn_of_unmeasured(causes)
    click.echo("\nDetails: garant budget --target TARGET, or garant budget ACCOUNT")


def _print_subscriptions(budgets: list[Budget], shows_all: bool) -> None:
    if not budgets:
        click.echo("No error budget matches. `garant budget` lists the targets that use any.")
        return
    print_table(
        budgets if shows_all else budgets[:_SHOWN_MOST],
        account=lambda row: row.account,
        subscription=lambda row: f"{row.subscription} ({row.target})" if row.target else row.subscription,
        period=lambda row: row.period,
        allowed=lambda row: format_downtime(row.allowed_ms),
        used=lambda row: f"{row.used_percent}%",
        left=lambda row: "breached" if row.is_missed else format_downtime(row.left_ms),
        down=lambda row: row.down_targets,
        breach_costs=lambda row: None if row.breach_credit is None else _money(row, row.breach_credit),
        expected=lambda row: _money(row, row.expected_credit) if row.expected_credit else None,
    )
    _note_more(budgets, shows_all)
    _warn_of_unmeasured(budgets)


def _print_account(budgets: list[Budget]) -> None:
    blocks = ["\n  ".join(map(one_line, _describe(row))) for row in budgets]
    click.echo("\n\n".join(blocks) or "No error budget matches. One needs a target and an uptime promise.")


def _describe(row: Budget) -> Iterator[str]:
    yield f"{row.subscription}, {row.period}: {row.target_percent}% promised"
    if row.target:
        yield f"Each target has its own budget. This is the budget of {row.target}."
    allowed, used = format_downtime(row.allowed_ms), format_downtime(row.used_ms)
    if row.is_missed:
        yield f"Breached: {used} down, {allowed} allowed."
    else:
        yield f"{format_downtime(row.left_ms)} left of {allowed} ({row.used_percent}% used)."
    yield from _describe_unmeasured([row])
    if row.used_by:
        parts = (f"{each.target} ({format_downtime(each.down_ms)})" for each in row.used_by)
        yield f"Used by {', '.join(parts)}."
    if row.failed_requests_ms:
        yield f"Failed requests account for {format_downtime(row.failed_requests_ms)} of the downtime."
    if row.down_targets:
        yield from _describe_outage(row)
    elif (longest := row.longest_outage_ms or 0) >= row.left_ms + 60_000:
        yield f"A single outage of up to {format_downtime(longest)} still meets the SLA."
    if row.is_missed or row.expected_credit:
        yield f"Expected credit: {_money(row, row.expected_credit)}."
    if row.breach_credit is not None:
        yield f"The smallest breach would cost {_money(row, row.breach_credit)}."
    elif not row.is_missed:
        yield "The period ends before the budget can run out."
    if further := row.next_credit:
        time, credit = format_downtime(further.after_ms), _money(row, further.credit)
        yield f"Another {time} of downtime would cost {credit}."


def _describe_outage(row: Budget) -> Iterator[str]:
    state = "Down for excluded maintenance" if row.is_in_maintenance else "Down now"
    yield f"{'Down, but excluded' if row.is_excluded else state}: {', '.join(row.down_targets)}."
    if row.runs_out_at:
        yield f"If this goes on, the budget runs out at {format_instant(row.runs_out_at)}."
    if (outage := row.outage) and outage.credit is not None:
        length, threshold = format_downtime(outage.down_ms), format_downtime(outage.threshold_ms or 0)
        credit = _money(row, outage.credit)
        yield f"The outage has lasted {length}; beyond {threshold} it earns its own credit: {credit}."


def _describe_unmeasured[Row: (Budget, BudgetCause)](rows: list[Row]) -> Iterator[str]:
    if names := sorted({name for row in rows for name in row.unmeasured_targets}):
        yield (
            f"Not monitored: {', '.join(names)}. A subscription with such a target is unmeasured except "
            "while another of its targets is down, so its uptime can fall to 0%. A credit that rests on this "
            "gap is held for approval."
        )


def _warn_of_unmeasured[Row: (Budget, BudgetCause)](rows: list[Row]) -> None:
    for warning in _describe_unmeasured(rows):
        click.echo(f"warning: {one_line(warning)}", err=True)


def _note_more[Row: (Budget, BudgetCause)](rows: list[Row], shows_all: bool) -> None:
    if not shows_all and len(rows) > _SHOWN_MOST:
        click.echo(f"These are the {_SHOWN_MOST} most urgent; --all shows the rest.")


def _money(row: Budget | Stake, hundredths: int) -> str:
    return f"{row.currency} {format_amount(hundredths)}"


def _sums(cause: BudgetCause, amount: Callable[[Stake], int]) -> str:
    return " + ".join(_money(each, amount(each)) for each in cause.stakes if amount(each))
