"""Formats the figures and dates of notifications as template values. This module does no I/O."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date, timedelta
from typing import Any
from urllib.parse import quote

from garant import events
from garant.choices import Language
from garant.terms import Terms
from garant.time import Instant
from services.support.mail.writing.translations import (
    email_locale,
    format_instant,
    format_percent,
    severity_names,
)
from services.support.notifications.terms_notices import CustomerPlan
from shared.locales.durations import format_minutes_nowrap
from shared.terms.wording.changes import compare_sections
from shared.terms.wording.describe import describe_terms, describe_transition, shown_version
from shared.terms.wording.locale import terms_locale
from shared.terms.wording.sections import Block, Table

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
    is_corrected: bool = False,
) -> dict[str, Any]:
    """The template values for a quota email about the year from `since` to the day before `until`. `renews`
    means that another year with a quota follows. With `response_times`, the email says that response times
    stay as they are. With `is_corrected`, the email retracts a warning."""
    locale, left = email_locale(language), quota_minutes - used_minutes
    share = used_minutes * 100 // quota_minutes if quota_minutes else None
    return {
        "subscription": subscription,
        "is_corrected": is_corrected,
        "zero": quota_minutes == 0,
        "percent": format_percent(threshold_percent, language),
        "share": "" if share is None else format_percent(share, language),
        "used": format_minutes_nowrap(used_minutes),
        "left": format_minutes_nowrap(left) if left > 0 else "",
        "over": format_minutes_nowrap(-left) if left < 0 else "",
        "quota": format_minutes_nowrap(quota_minutes),
        "since": locale.day(since),
        "until": locale.day(until - _DAY),
        "renews": locale.day(until) if renews else "",
        "response_times": response_times,
        "as_of": format_instant(as_of, zone, language),
    }


def deadline_values(
    event: events.ResponseAtRisk | events.ResponseMissed | events.ResolutionAtRisk | events.ResolutionMissed,
    severity: events.Severity | None,
    language: Language,
    zone: str,
    console_url: str,
    own_names: dict[str, str] | None = None,
) -> dict[str, Any]:
    """The template values for a deadline that is at risk or was missed. `severity` is None if support lacks
    the ticket. Without `console_url` there is no link. `own_names` are the vendor's names for severities."""
    return {
        "is_resolution": isinstance(event, events.ResolutionAtRisk | events.ResolutionMissed),
        "ticket": event.ticket,
        "account": event.account,
        "subscription": event.subscription,
        "severity": "" if severity is None else (severity_names(language) | (own_names or {}))[severity],
        "due": format_instant(event.due_at, zone, language),
        "ticket_url": f"{console_url}/tickets/{quote(event.ticket, safe='')}" if console_url else "",
    }


def terms_values(
    event: events.TermsNoticeDue,
    terms: Terms,
    language: Language,
    before: Terms | None = None,
    plans: Sequence[CustomerPlan] = (CustomerPlan(),),
    default: Language = "en",
) -> dict[str, Any]:
    """The template values for new `terms`: each plan's text, and its changes from `before`, if known."""
    locale, since = email_locale(language), event.effective_on
    others = {*terms.plans, *(before or terms).plans} - {one.plan for one in plans}

    def plan_values(one: CustomerPlan) -> dict[str, Any]:
        new = describe_terms(terms, language, one.plan, since, default)
        old = new if before is None else describe_terms(before, language, one.plan_before, since, default)
        return {
            "name": one.plan or "",
            "subscriptions": list(one.subscriptions) if len(plans) > 1 else [],
            "changes": [
                {"title": each.title, "before": _as_lines(*each.before), "after": _as_lines(*each.after)}
                for each in compare_sections(old, new, locale.text("colon"))
            ],
            "sections": [
                {"title": section.title, "blocks": [_block_values(block) for block in section.blocks]}
                for section in new
            ],
        }

    return {
        "version": shown_version(event.version, others),
        "effective": locale.day(since),
        "transition_title": terms_locale(language).text("title_transition"),
        "transition": describe_transition(language, terms, before or terms),
        "nothing": terms_locale(language).text("nothing"),
        "binding_url": terms.binding_url or "",
        "is_compared": before is not None,
        "plans": [plan_values(one) for one in plans],
    }


def _block_values(block: Block) -> dict[str, Any]:
    if isinstance(block, Table):
        return {"lines": [block.caption], "rows": block.labelled_rows()}
    return {"lines": _as_lines(block.text), "rows": []}


def _as_lines(*statements: str) -> list[str]:
    """Join the statements and split the text into lines, because a template value must be a single line."""
    return " ".join(statements).splitlines()
