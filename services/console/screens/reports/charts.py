"""Builds the report's charts from its monthly figures."""

from __future__ import annotations

from collections.abc import Sequence
from decimal import Decimal
from functools import partial
from typing import NamedTuple

from garant.client.status.report import MonthReport, ReportFigures, ReportResponses
from services.console.screens.reports.chart_layout import Chart, Column, lay_out_chart
from services.console.screens.reports.periods import first_day
from shared.locales.durations import format_minutes
from shared.locales.locale import Locale

_ONE, _HUNDREDTH = Decimal(1), Decimal("0.01")


class Charts(NamedTuple):
    uptime: Chart
    credits: dict[str, Chart]
    """One chart of the credits for each currency."""
    responses: Chart
    severities: Chart
    quota: Chart
    resolutions: Chart | None = None


def draw_charts(locale: Locale, months: Sequence[MonthReport], total: ReportFigures) -> Charts:
    by_month = [_responses(locale, *_names(locale, months, one), one.responses) for one in months]
    resolved = [_responses(locale, *_names(locale, months, one), one.resolutions) for one in months]
    severities = {locale.text(f"severity_{name}"): one for name, one in total.responses_by_severity.items()}
    by_severity = [_responses(locale, name, name, one) for name, one in severities.items()]
    write_number = partial(_write_number, locale)
    return Charts(
        uptime=lay_out_chart(
            [_uptime(locale, *_names(locale, months, one), one) for one in months],
            lambda value: locale.percent(f"{value.normalize():f}"),
            _HUNDREDTH,
        ),
        credits={
            currency: lay_out_chart(
                [_credits(locale, *_names(locale, months, one), one, currency) for one in months],
                write_number,
                _ONE,
            )
            for currency in (one.currency for one in total.credits)
        },
        responses=lay_out_chart(by_month, write_number, _ONE),
        severities=lay_out_chart(by_severity, write_number, _ONE),
        resolutions=lay_out_chart(resolved, write_number, _ONE) if total.resolutions else None,
        quota=lay_out_chart(
            [_quota(locale, *_names(locale, months, one), one) for one in months],
            lambda hours: f"{write_number(hours)}\u00a0h",
            _ONE,
        ),
    )


def _write_number(locale: Locale, value: Decimal) -> str:
    """Formats a number for the axis, abbreviating millions so that it fits the margin."""
    return f"{locale.number(value / 10**6)}\u00a0M" if value >= 10**6 else locale.number(value)


def _names(locale: Locale, months: Sequence[MonthReport], month: MonthReport) -> tuple[str, str]:
    """Returns the month's short label for the axis, and its full name."""
    day = first_day(month.month)
    label = (
        f"{day.month}/{day:%y}" if len(months) > 12 else locale.translations["months_short"][day.month - 1]
    )
    return label + "*" * month.is_provisional, locale.month(day)


def _uptime(locale: Locale, label: str, name: str, month: MonthReport) -> Column:
    uptime = month.uptime
    if uptime.uptime_percent is None or uptime.promised_percent is None:
        return Column(label, name)
    return Column(
        label,
        f"{name}{locale.text('colon')}{locale.percent(uptime.uptime_percent)}",
        point=Decimal(uptime.uptime_percent),
        is_bad=uptime.periods_missed > 0,
        limit=Decimal(uptime.promised_percent),
    )


def _credits(locale: Locale, label: str, name: str, month: MonthReport, currency: str) -> Column:
    amount = next((one.credits for one in month.credits if one.currency == currency), "0.00")
    return Column(label, f"{name}{locale.text('colon')}{locale.money(amount, currency)}", Decimal(amount))


def _responses(locale: Locale, label: str, name: str, responses: ReportResponses | None) -> Column:
    if responses is None:
        return Column(label, name)
    late = responses.late + responses.unanswered
    share = locale.text("some_of", some=responses.in_time, all=responses.in_time + late)
    return Column(label, f"{name}{locale.text('colon')}{share}", responses.in_time, late)


def _quota(locale: Locale, label: str, name: str, month: MonthReport) -> Column:
    used, included = month.quota.used_minutes, month.quota.included_minutes
    share = locale.text("some_of", some=format_minutes(used), all=format_minutes(included))
    title = f"{name}{locale.text('colon')}{share}"
    return Column(label, title, Decimal(used) / 60, limit=Decimal(included) / 60)
