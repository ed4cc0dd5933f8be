"""`garant report`: uptime, credits, first responses and support hours, by month or by customer."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

import click

from cli.terminal.options import as_of_option, json_option
from cli.terminal.output import print_json, print_table
from cli.terminal.typed_values import MONTH
from garant.client import BILLING, STATUS, RequestRefused
from garant.client.billing.credits import SUM_GOODWILL, GoodwillSums
from garant.client.billing.customers import LIST_CUSTOMERS
from garant.client.status.report import (
    GET_REPORT,
    CustomerReport,
    MonthReport,
    Report,
    ReportCredits,
    ReportFigures,
    ReportQuota,
    ReportResponses,
)
from garant.client.tokens import TokenMissing
from garant.time import format_instant
from shared.figures.report_csv import CSV_FORMATS, SEVERITIES, write_report_csv
from shared.locales.durations import format_minutes


@click.command()
@click.option("--from", "first", type=MONTH, help="The first month, such as 2027-01. Default: twelve in all.")
@click.option("--to", "last", type=MONTH, help="The last month. Default: the last one that has ended.")
@click.option("--account", help="Report on one customer.")
@click.option(
    "--by", type=click.Choice(["month", "customer"]), default="month", show_default=True, help="The rows."
)
@as_of_option
@json_option
@click.option("--csv", "as_csv", is_flag=True, help="Print CSV for a spreadsheet instead of a table.")
@click.option(
    "--csv-format",
    type=click.Choice(list(CSV_FORMATS)),
    help="Print CSV with commas (the default), semicolons, or semicolons and decimal commas.",
)
def report(
    first: str | None,
    last: str | None,
    account: str | None,
    by: str,
    as_of: str | None,
    as_json: bool,
    as_csv: bool,
    csv_format: str | None,
) -> None:
    """Report uptime, credits, first responses and support hours.

    By default, the report covers the last twelve complete months. It counts all credits that were earned,
    whether billing has deducted them, holds them, or waits for a claim. Customers who need attention come
    first.
    """
    as_csv = as_csv or csv_format is not None
    if as_json and as_csv:
        raise click.UsageError("Choose either --json or --csv.")
    lists_customers = by == "customer" or as_json
    query: dict[str, Any] = {"from": first, "to": last, "limit": None if lists_customers else 0}
    ask = partial(STATUS.call, GET_REPORT, account=account, as_of=as_of, **query)
    if (found := ask()) is None:
        click.echo("Replaying the journal, which can take a few minutes.", err=True)
    while found is None:  # the service waits a moment before each answer
        found = ask()
    if found.is_updating:
        click.echo("warning: the latest changes are still being added; try again in a minute", err=True)
    names = _read_names(account) if found.customers else {}
    try:
        goodwill = BILLING.call(
            SUM_GOODWILL, first=found.first_month, last=found.last_month, account=account, as_of=as_of
        )
    except (RequestRefused, TokenMissing) as problem:
        click.echo(f"warning: any goodwill is missing. {problem}", err=True)
        goodwill = GoodwillSums(total={}, months={}, accounts={})
    if as_csv:
        click.echo(write_report_csv(found, by, names, csv_format or "comma", goodwill), nl=False)
    elif as_json:
        customers = [dict(row, name=names.get(row.account)) for row in found.customers]
        print_json(dict(found, customers=customers, goodwill=dict(goodwill)))
    else:
        _print_report(found, by, names)
        for currency, amount in goodwill.total.items():
            click.echo(f"Goodwill, which is not among these credits: {currency} {amount}")


def _read_names(account: str | None) -> dict[str, str]:
    try:
        return {row.account: row.name for row in BILLING.read_all(LIST_CUSTOMERS, account=account)}
    except (RequestRefused, TokenMissing) as problem:
        click.echo(f"warning: customers' names are missing. {problem}", err=True)
        return {}


def _print_report(found: Report, by: str, names: dict[str, str]) -> None:
    period, total = f"{found.first_month} to {found.last_month}", found.total
    if found.is_past:
        click.echo(f"As of {format_instant(found.as_of)}. What was recorded later is left out.")
    if not found.customer_count:
        earliest = found.earliest_month
        advice = "" if found.is_past else "Start one with `garant subscription start`."
        if earliest:
            advice = f"For all there is, add --from {earliest} --to {found.present_month}."
        click.echo(f"No subscription was in service from {period}. {advice}".rstrip())
        return
    click.echo(f"{found.account or 'All customers'}, {period} ({found.zone})\n")
    months = [row for row in found.months if row.month >= (found.earliest_month or "")]
    if by == "month":
        print_table([*months, total], month=_name_row, **_list_columns(total))
    else:
        print_table(
            [*found.customers, total],
            account=_name_row,
            name=lambda row: names.get(row.account) if isinstance(row, CustomerReport) else "",
            **_list_columns(total),
        )
    if by_severity := total.responses_by_severity:
        click.echo("\nFirst responses")
        print_table(
            [one for one in SEVERITIES if one in by_severity],
            severity=str,
            in_time=lambda one: by_severity[one].in_time,
            late=lambda one: by_severity[one].late,
            unanswered=lambda one: by_severity[one].unanswered,
            waiting=lambda one: by_severity[one].waiting,
            in_time_percent=lambda one: by_severity[one].in_time_percent,
        )
    click.echo("\nCredits are those earned, also where billing holds them or waits for a claim.")
    if provisional := [row.month for row in months if row.is_provisional]:
        click.echo(f"* Not closed yet: {', '.join(provisional)}. Uptime and its credits count once closed.")


def _name_row(row: ReportFigures) -> str:
    if isinstance(row, MonthReport):
        return row.month + "*" * row.is_provisional
    return row.account if isinstance(row, CustomerReport) else "total"


def _list_columns(total: ReportFigures) -> dict[str, Callable[[ReportFigures], str]]:
    """Returns the table's columns with their formatters. Columns for promises not made are left out."""
    columns: dict[str, Callable[[ReportFigures], str]] = {}
    if total.uptime.measured_ms:
        columns["uptime"] = lambda row: _percent(row.uptime.uptime_percent)
        columns["promised"] = lambda row: _percent(row.uptime.promised_percent)
        columns["lowest"] = lambda row: _percent(row.uptime.lowest_percent)
        columns["SLA_met"] = lambda row: _share(row.uptime.periods_met, row.uptime.periods_missed)
    columns["credits_(of_fees)"] = lambda row: ", ".join(map(_credits, row.credits)) or "-"
    if total.responses_by_severity:
        columns["responses_in_time"] = lambda row: _responses(row.responses)
    if total.quota.included_minutes or total.quota.used_minutes:
        columns["support_hours"] = lambda row: _quota(row.quota)
    if total.resolutions:
        columns["resolved_in_time"] = lambda row: _responses(row.resolutions) if row.resolutions else "-"
    if any(one.late_credits for one in total.credits):
        columns["late_credits"] = _late_credits
    if total.uptime.termination_rights:
        columns["rights_to_terminate"] = lambda row: str(row.uptime.termination_rights or "-")
    return columns


def _percent(value: str | None) -> str:
    return "-" if value is None else f"{value}%"


def _share(good: int, bad: int) -> str:
    return f"{good} of {good + bad}" if good or bad else "-"


def _credits(one: ReportCredits) -> str:
    return f"{one.currency} {one.credits} ({_percent(one.percent_of_fees)})"


def _late_credits(row: ReportFigures) -> str:
    return ", ".join(f"{one.currency} {one.late_credits}" for one in row.credits if one.late_credits) or "-"


def _responses(responses: ReportResponses) -> str:
    return _share(responses.in_time, responses.late + responses.unanswered)


def _quota(quota: ReportQuota) -> str:
    return f"{format_minutes(quota.used_minutes)} of {format_minutes(quota.included_minutes)}"
