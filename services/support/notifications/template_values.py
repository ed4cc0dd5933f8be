"""The figures and dates in notifications, in the words of their language. Pure."""

from __future__ import annotations

from datetime import date, timedelta
from typing import Any
from urllib.parse import quote

from msgspec import Struct

from services.support.translations import (
    email_locale,
    format_allowance,
    format_duration,
    format_instant,
    format_money,
    format_percent,
    format_support_hours,
    severity_names,
)
from shared import events
from shared.locale import Language
from shared.terms import Terms, Tiers
from shared.time import Instant

_DAY = timedelta(days=1)


def quota_values(
    subscription: str,
    threshold_percent: int,
    used_minutes: int,
    quota_minutes: int,
    since: date,
    until: date,
    *,
    renews: bool,
    as_of: Instant,
    language: Language,
    zone: str,
    response_times: bool = True,
) -> dict[str, Any]:
    """The quota of a subscription year from `since` to the day before `until`; `renews`: another year
    with a quota follows; `response_times`: whether the email says that they stay as they are."""
    locale, left = email_locale(language), quota_minutes - used_minutes
    share = used_minutes * 100 // quota_minutes if quota_minutes else None
    return {
        "subscription": subscription,
        "zero": quota_minutes == 0,
        "percent": format_percent(threshold_percent, language),
        "share": "" if share is None else format_percent(share, language),
        "used": format_duration(used_minutes),
        "left": format_duration(left) if left > 0 else "",
        "over": format_duration(-left) if left < 0 else "",
        "quota": format_duration(quota_minutes),
        "since": locale.day(since),
        "until": locale.day(until - _DAY),
        "renews": locale.day(until) if renews else "",
        "response_times": response_times,
        "as_of": format_instant(as_of, zone, language),
    }


def deadline_values(
    event: events.ResponseAtRisk | events.ResponseMissed,
    severity: events.Severity | None,
    language: Language,
    zone: str,
    console_url: str,
) -> dict[str, Any]:
    """A first response that is at risk or was missed; the severity is unknown if the ticket was not opened
    here. Without a console there is no link to the ticket."""
    return {
        "ticket": event.ticket,
        "account": event.account,
        "subscription": event.subscription,
        "severity": "" if severity is None else severity_names(language)[severity],
        "due": format_instant(event.due_at, zone, language),
        "ticket_url": f"{console_url}/tickets/{quote(event.ticket, safe='')}" if console_url else "",
    }


def terms_values(event: events.TermsNoticeDue, terms: Terms, language: Language) -> dict[str, Any]:
    """The main points of new terms."""
    locale, support, credit = email_locale(language), terms.support, terms.uptime.credit
    tiers = credit.tiers if isinstance(credit, Tiers) else ()
    maintenance, response = terms.uptime.maintenance, support.first_response
    return {
        "version": event.version,
        "effective": locale.day(event.effective_on),
        "uptime_target": format_percent(terms.uptime.target_percent, language),
        "uptime_rule": _rule_name(credit),
        "tiers": [
            {
                "below": format_percent(tier.below_percent, language),
                "fee": format_percent(tier.percent_of_fee, language),
            }
            for tier in sorted(tiers, key=lambda tier: tier.below_percent, reverse=True)
        ],
        "outage_hours": format_duration(terms.outage.longer_than_hours * 60),
        "outage_rule": _rule_name(terms.outage.credit),
        "maintenance": format_duration(maintenance.notice_hours * 60) if maintenance.excluded else "",
        "support_hours": format_support_hours(support.week, language),
        "holidays": bool(support.holidays),
        "responses": [
            {
                "severity": name,
                "cloud": format_allowance(getattr(response.cloud, severity), language),
                "on_premises": format_allowance(getattr(response.on_premises, severity), language),
            }
            for severity, name in severity_names(language).items()
        ],
        "money_per_hour": format_money(terms.quota.chf_per_hour, language),
        "warnings": locale.listing(
            [format_percent(one, language) for one in sorted(set(terms.quota.warn_percent))]
        )
        or locale.text("none"),
    }


def _rule_name(rule: Struct) -> str:
    return str(rule.__struct_config__.tag)
