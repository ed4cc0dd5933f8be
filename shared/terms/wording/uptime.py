"""The uptime promise in words: its target, downtime, maintenance, and the right to terminate."""

from __future__ import annotations

from collections.abc import Iterator

from garant.terms import BUILT_IN, Maintenance, UptimeTerms
from shared.terms.wording.locale import TermsLocale
from shared.terms.wording.options import state_options
from shared.terms.wording.sections import Block


def describe_promise(locale: TermsLocale, uptime: UptimeTerms, zone: str) -> Iterator[Block]:
    """Yields the SLA page's text on the uptime target, its period, and when a period is judged."""
    period, hours = locale.text(f"of_{uptime.period}"), uptime.close_after_hours
    yield locale.paragraph("target", uptime.period, percent=locale.share(uptime.target_percent))
    yield locale.paragraph("definition", "whole" if uptime.whole_period else "", period=period)
    yield locale.paragraph("zone", zone=zone)
    yield locale.paragraph(
        "close", "" if hours else "at_once", hours=locale.minutes(hours * 60), period=period
    )
    yield from state_options(locale, "uptime", uptime)


def describe_downtime(locale: TermsLocale, uptime: UptimeTerms, bridge_hours: int) -> Iterator[Block]:
    """Yields the SLA page's text on what an outage is, and how much of it counts as downtime."""
    variant = "_".join(one for one in (uptime.measure, uptime.targets) if one in ("requests", "worst"))
    yield locale.paragraph("outage", variant)
    bridge = locale.minutes(bridge_hours * 60)
    yield locale.paragraph("unmeasured", "bridged" if bridge_hours else "", hours=bridge)
    yield from state_options(locale, "downtime", uptime)


def describe_maintenance(
    locale: TermsLocale, maintenance: Maintenance, zone: str = BUILT_IN.zone
) -> Iterator[Block]:
    """Yields the SLA page's text on whether, and how far, downtime during maintenance is excluded."""
    if not maintenance.excluded:
        yield locale.paragraph("maintenance", "counts")
        return
    notice = locale.minutes(maintenance.notice_hours * 60)
    yield locale.paragraph("maintenance", "notice" if maintenance.notice_hours else "announced", hours=notice)
    if maintenance.windows is not None:
        yield from locale.week_table("windows", maintenance.windows, zone=zone)
    yield locale.paragraph("excluded", "as_up" if maintenance.counts_as_up else "left_out")
    yield from state_options(locale, "maintenance", maintenance)


def describe_termination(locale: TermsLocale, uptime: UptimeTerms) -> Iterator[Block]:
    """Yields the SLA page's text on the customer's right to terminate after missed periods, if any."""
    for rule in uptime.termination:
        count = "one" if rule.missed == 1 else "all" if rule.missed == rule.of else "some"
        periods = locale.text(f"in_{count}_{uptime.period}", missed=rule.missed, of=rule.of)
        percent = uptime.target_percent if rule.below_percent is None else rule.below_percent
        yield locale.paragraph("termination", percent=locale.share(percent), periods=periods)
    if uptime.termination:
        yield locale.paragraph("termination_notice")
