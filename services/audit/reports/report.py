"""Builds the report of a period: its total, its months, and its customers, the most urgent first."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import date
from typing import NamedTuple

from msgspec import Raw, json

from garant.client.status.report import MONTHS_MOST, MonthReport, Report, ReportFigures
from garant.errors import InvalidRequest, NotFound
from services.audit.reports.report_store import StoredAccount, StoredReport, month_number
from services.audit.reports.report_tally import Tally, dump_figures, figures_of, sum_tallies
from services.sla.projections.measures.periods import month_name
from shared.calendar import add_months


class CustomerPage(NamedTuple):
    """Selects the customers that a report lists. With a `search`, these are the accounts whose id contains
    it, plus those in `also`. The report's months and total still cover all customers."""

    search: str = ""
    also: frozenset[str] = frozenset()
    offset: int = 0
    limit: int | None = None


def encode_report(
    stored: StoredReport,
    now: int,
    first: date | None,
    last: date | None,
    account: str | None,
    page: CustomerPage,
) -> bytes:
    """The `Report` from the month `first` to the month `last`, as of `now` (ms). Its JSON is written without
    building a model for each customer. Raises InvalidRequest, and NotFound for an account that has no figures
    in any month."""
    period = _months_of_period(first, last, stored.present)
    accounts, totals = stored.accounts, stored.totals
    if account is not None:
        if account not in accounts:
            raise NotFound(f"account {account} has no subscription in service yet; check its spelling")
        accounts, totals = {account: accounts[account]}, accounts[account].months
    tallies = {month: totals.get(month) or Tally() for month in period}
    ranked = _rank_accounts(accounts, period, page)
    report = Report(
        first_month=month_name(period[0]),
        last_month=month_name(period[-1]),
        earliest_month=month_name(min(totals)) if totals else None,
        present_month=month_name(stored.present),
        account=account,
        zone=stored.zone,
        as_of=now,
        is_past=stored.is_past,
        is_updating=stored.is_updating,
        total=ReportFigures(**figures_of(sum_tallies(tallies.values()))),
        months=[
            MonthReport(
                month=month_name(month),
                customers=tally.customer_months,
                is_provisional=month == stored.present or tally.months_open > 0,
                **figures_of(tally),
            )
            for month, tally in tallies.items()
        ],
        customer_count=len(ranked),
        customers=[],
    )
    customers = [_customer(name, accounts[name], period) for name in ranked[page.offset :][: page.limit]]
    return json.encode(report.model_dump(mode="json") | {"customers": customers})


def _months_of_period(first: date | None, last: date | None, present: date) -> list[date]:
    """Lists the report's months, by default the last twelve full ones, and never a future month."""
    if first is not None and first > present:
        raise InvalidRequest(
            f"{month_name(first)} has not begun; start with {month_name(present)} or earlier"
        )
    last = min(last, present) if last else max(add_months(present, -1), first or date.min)
    first = first or add_months(last, -11)
    count = month_number(last) - month_number(first) + 1
    if count < 1:
        raise InvalidRequest(f"{month_name(last)} is before {month_name(first)}; swap the two months")
    if count > MONTHS_MOST:
        raise InvalidRequest(f"a report covers at most {MONTHS_MOST} months; choose a shorter period")
    return [add_months(first, number) for number in range(count)]


def _rank_accounts(
    accounts: Mapping[str, StoredAccount], period: list[date], page: CustomerPage
) -> list[str]:
    """Returns the accounts that match the page's search and have figures in the period, most urgent first."""
    start, end, search = month_number(period[0]), month_number(period[-1]) + 1, page.search.casefold()
    urgencies = {
        name: urgency
        for name, stored in accounts.items()
        if (not search or search in name.casefold() or name in page.also)
        and (urgency := stored.urgency(start, end))
    }
    return sorted(sorted(urgencies), key=urgencies.__getitem__, reverse=True)


def _customer(account: str, stored: StoredAccount, period: list[date]) -> Raw:
    tallies = filter(None, map(stored.months.get, period))
    return Raw(json.encode(dump_figures(sum_tallies(tallies)) | {"account": account}))
