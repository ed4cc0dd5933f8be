"""Prints the explanation of a credit as text for people."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from fractions import Fraction
from itertools import groupby

from rich.console import Console
from rich.padding import Padding
from rich.table import Table
from rich.text import Text

from cli.audit.billing_record import BillingAnswer, describe_claim, describe_record
from cli.audit.late_facts import HEADING, describe_late_facts
from cli.terminal.output import one_line
from garant.client.status.explanations import (
    ConfirmedChange,
    Explanation,
    FeeLine,
    PeriodFigures,
    TargetPeriod,
    TicketLateness,
)
from garant.money import format_amount
from garant.time import format_instant, parse_instant
from services.audit.figures.format_values import describe_excluded, format_local_time
from shared.figures.credit_calculation import describe_limit, earned_amount, format_fraction
from shared.locales.durations import format_duration
from shared.locations.monitors import MONITOR_CHECK, REPORTED_BY
from shared.terms.credit_periods import period_length
from shared.terms.rules import excluded_is_up
from shared.terms.wording.locale import terms_locale

_MAX_PERIODS = 40
"""The most periods of target states that are shown. --json has them all."""
_IMPORTED_MOST = 20


def print_explanation(
    console: Console, found: Explanation, evidence: Sequence[ConfirmedChange], booked: BillingAnswer = ""
) -> None:
    """Prints an explanation, with the probe results behind it. `booked` is what billing says of the credit,
    and is empty if billing was not asked."""
    credit = found.credit
    money = f"{credit.currency} {format_amount(credit.total)}"
    console.print(Text(f"Credit {credit.credit}: {money}", style="bold"))
    _lines(console, [f"account {credit.account}, subscription {credit.subscription}, terms {credit.terms}"])
    _promise(console, found)
    if found.ticket is not None:
        _ticket(console, found, found.ticket)
    else:
        _what_happened(console, found)
        _requests(console, found)
        if found.target_periods or not found.requests:
            _states(console, found)
            _evidence(console, found, evidence)
    _corrections(console, found)
    if found.late_facts:
        _heading(console, HEADING)
        _lines(console, describe_late_facts(found.late_facts, found.zone))
    _heading(console, f"Terms used (version {credit.terms})")
    _grid(console, found.terms_used.items())
    _fee(console, "The fee", found.fee, credit.currency, credit.calculation.get("mean_of_months"))
    _fee(console, "The fee that the cap is a share of", found.cap.fee if found.cap else (), credit.currency)
    _sum(console, found, money)
    if payment := [*describe_claim(credit, found.claim_from, booked), *describe_record(booked)]:
        _heading(console, "Payment")
        _lines(console, map(one_line, payment))
    _revisions(console, found)
    _changed_since(console, found)
    _proof(console, found)


def _promise(console: Console, found: Explanation) -> None:
    _heading(console, "The promise")
    _lines(console, filter(None, [f"« {found.promise.page} »", found.promise.plain]))


def _ticket(console: Console, found: Explanation, ticket: TicketLateness) -> None:
    _heading(console, f"The first response to ticket {ticket.ticket}")
    instants = {"received": ticket.received_at, "due": ticket.due_at, **ticket.endings}
    rows = [(name, format_local_time(at, found.zone)) for name, at in instants.items()]
    promise = [("severity", one_line(ticket.severity_name))]
    if ticket.promised_time:
        is_later = ticket.runs_from != ticket.received_at
        since = f", from {format_local_time(ticket.runs_from, found.zone)}" if is_later else ""
        promise.append(("promised time", terms_locale("en").allowance(ticket.promised_time) + since))
    rows[1:1] = promise
    if ticket.late_until:
        clock = "" if ticket.around_the_clock else " of support hours"
        until = format_local_time(parse_instant(ticket.late_until), found.zone)
        rows.append(("late by", f"{format_duration(ticket.late_by_ms)}{clock}, counted until {until}"))
    if ticket.repeated:
        rows.append(("repeated misses", ", ".join(ticket.repeated)))
    if not ticket.endings:
        rows.append(("", "No response has been recorded."))
    if not ticket.is_missed:
        rows.append(("", "It was answered or withdrawn in time, which was recorded later."))
    _grid(console, rows)


def _requests(console: Console, found: Explanation) -> None:
    if not found.requests:
        return
    _heading(console, "Counted requests")
    table = _table("target", ">counted for", ">requests", ">failed", ">as downtime")
    for one in found.requests:
        times = format_duration(one.counted_ms), format_duration(one.failing_ms)
        table.add_row(Text(one.target), times[0], str(one.total), str(one.failed), times[1])
    _show(console, table)
    _lines(console, ["Each interval is down by its share of failed requests, whatever the probes found."])


def _what_happened(console: Console, found: Explanation) -> None:
    period = f"The {period_length(found.credit.period)} {found.credit.period}"
    _heading(console, "The outage" if found.figures is None else period)
    rows = [
        (name, f"{format_local_time(at, found.zone)}   (UTC {format_instant(at)})")
        for name, at in (("from", found.starts_at), ("to", found.ends_at))
    ]
    if found.figures is None:
        rows.append(("down", format_duration(found.down_ms)))
        rows += _forgiven(found)
        if not found.counted_ms:
            rows.append(("", "This was the outage when it was credited; the revisions say what has changed."))
        if found.is_ongoing:
            rows.append(
                ("", "It had not ended. The credit is for the time until the end of the closed month.")
            )
    else:
        rows += _month(found, found.figures)
    if found.standing_ms:
        rows.append(("standing windows", f"{format_duration(found.standing_ms)} of maintenance"))
        if found.over_limit_ms:
            rows.append(("", f"{format_duration(found.over_limit_ms)} of downtime beyond the limit count"))
    _grid(console, rows)


def _month(found: Explanation, figures: PeriodFigures) -> Iterator[tuple[str, str]]:
    why_not = " for this period" if found.measured_ms else ", because nothing was measured"
    result = {True: "kept", False: "missed", None: f"not evaluated{why_not}"}
    as_up = ", counted as up" if excluded_is_up(found.terms.uptime) else ""
    if found.target:
        yield "decided by", f"{found.target} (each target is judged alone, and the highest credit applies)"
    yield "whole period" if found.idle_ms else "in service", format_duration(figures.window_ms)
    if found.idle_ms:
        yield "out of service", f"{format_duration(found.idle_ms)} (counted as up)"
    yield "unmeasured", f"{format_duration(figures.unmeasured_ms)} (neither up nor down)"
    excluded = {"maintenance": figures.excluded_ms - found.exclusion_ms, "exclusions": found.exclusion_ms}
    yield from (("excluded", f"{format_duration(ms)} ({by}{as_up})") for by, ms in excluded.items() if ms > 0)
    yield "measured", format_duration(found.measured_ms)
    yield "down", format_duration(figures.down_ms)
    yield from _forgiven(found)
    if found.counted_ms and found.counted_ms != figures.down_ms:
        if elsewhere := found.credit.calculation.get("in_longer_cuts_ms"):
            yield "", f"{format_duration(elsewhere)} of it in outages credited separately"
        yield "", f"{format_duration(found.counted_ms)} of it counted here"
    yield "uptime", f"{figures.uptime_percent or '-'} %: the promise was {result[figures.met]}"
    if figures.may_terminate:
        yield "", "This period gives the customer the right to terminate."


def _forgiven(found: Explanation) -> Iterator[tuple[str, str]]:
    if found.forgiven_ms:
        yield (
            "",
            f"{format_duration(found.forgiven_ms)} more count as up, by the minimum or step of an outage",
        )


def _states(console: Console, found: Explanation) -> None:
    _heading(console, "The state of each target" if found.figures is None else "When a target was not up")
    table = _table("target", "state", f"from ({found.zone})", "to", ">length")
    shown = found.target_periods[:_MAX_PERIODS]
    for period in shown:
        style = {"down": "red", "up": "green"}.get(period.state, "yellow")
        times = (format_local_time(at, found.zone) for at in (period.starts_at, period.ends_at))
        length = format_duration(period.ends_at - period.starts_at)
        state = "\n".join([period.state, *_sources(found, period)])
        table.add_row(period.target, Text(state, style), *times, length)
    _show(console, table)
    if (left := len(found.target_periods) - len(shown)) > 0:
        _lines(console, [f"and {left} more (--json shows all)"])
    _lines(console, (_reason(period, found.zone) for period in shown if period.because))


def _sources(found: Explanation, period: TargetPeriod) -> Iterator[str]:
    """Yields labels like "(corrected)" or "(partly imported)" if the state did not come from probes."""
    stated_ms: Counter[str] = Counter()
    for one in found.stated_times:
        if one.target == period.target:
            stated_ms[one.source] += max(
                min(one.ends_at, period.ends_at) - max(one.starts_at, period.starts_at), 0
            )
    for source, ms in (+stated_ms).items():
        yield f"({source})" if ms == period.ends_at - period.starts_at else f"(partly {source})"


def _reason(period: TargetPeriod, zone: str) -> str:
    """Says which checks failed from which locations."""
    locations: dict[str, list[str]] = {}
    for vote in period.because:
        error = vote.error or "failed"
        # A monitor runs none of our checks, so its vote is shown without one.
        is_of_monitor = vote.check == MONITOR_CHECK or error.startswith(REPORTED_BY)
        locations.setdefault(error if is_of_monitor else f"{vote.check} {error}", []).append(vote.location)
    failures = "; ".join(
        f"{what} from {', '.join(dict.fromkeys(where))}" for what, where in locations.items()
    )
    since = format_local_time(period.starts_at, zone)
    return f"{period.target} {period.state} from {since}, because: {failures}"


def _evidence(console: Console, found: Explanation, evidence: Sequence[ConfirmedChange]) -> None:
    _heading(console, "The probe results that confirmed it")
    if not evidence:
        _lines(console, ["None: no target changed its state in this time; see the corrections."])
    for change in evidence:
        again = " again" if change.state == "up" else ""
        slots = f"  slots {format_instant(change.first_slot)} to {format_instant(change.last_slot)}"
        _lines(console, [f"{change.target} {change.state}{again}", slots])
        if change.note:
            _lines(console, [f"  {change.note}"])
        if change.votes:
            _show(console, _votes(change), 4)
        if change.failures and change.state == "down":
            _show(console, _failures(change), 4)
    if (left := len(found.changes) - len(evidence)) > 0:
        _lines(console, [f"and {left} more changes of state"])


def _votes(change: ConfirmedChange) -> Table:
    locations = list(dict.fromkeys(vote.location for vote in change.votes))
    table = _table("check", *sorted(locations))
    for check, votes in groupby(change.votes, key=lambda vote: vote.check):
        by_location: dict[str, list[str]] = {}
        for vote in votes:
            by_location.setdefault(vote.location, []).append(f"{vote.results} {vote.outcome}")
        table.add_row(check, *(", ".join(by_location.get(name, ["-"])) for name in sorted(locations)))
    return table


def _failures(change: ConfirmedChange) -> Table:
    table = _table("slot (UTC)", "check", "location", "outcome", "error")
    for result in change.failures:
        slot = format_instant(result.slot)
        table.add_row(slot, result.check, result.location, result.outcome, result.error or "-")
    return table


def _corrections(console: Console, found: Explanation) -> None:
    if imported := [one for one in found.corrections if one.imported]:
        _heading(console, "Imported from a former monitor (up except for the outages)")
        shown = sorted(imported, key=lambda one: one.starts_at - one.ends_at)[:_IMPORTED_MOST]
        for one in sorted(shown, key=lambda one: one.starts_at):
            span = _span(one.starts_at, one.ends_at, found.zone)
            _lines(
                console, [f"{one.target} {one.state}: {span}", *([f"  {one.reason}"] if one.reason else [])]
            )
        if len(imported) > len(shown):
            _lines(console, [f"and {len(imported) - len(shown)} shorter ones"])
    if corrections := [one for one in found.corrections if not one.imported]:
        _heading(console, "Corrections by an operator (where two overlap, the later one counts)")
        for one in corrections:
            span = _span(one.starts_at, one.ends_at, found.zone)
            _lines(console, [f"{one.target} {one.state}: {span}", f"  {one.reason} (by {one.author})"])
    if found.exclusions:
        _heading(console, "Excluded downtime")
        _lines(console, (line for one in found.exclusions for line in describe_excluded(one, found.zone)))
    if found.maintenance:
        _heading(console, "Announced maintenance")
        for planned in found.maintenance:
            span = _span(planned.starts_at, planned.ends_at, found.zone)
            excluded = f"  excluded: {planned.excluded}"
            _lines(console, [f"{planned.target} {planned.maintenance}: {span}", excluded])


def _span(starts_at: int, ends_at: int, zone: str) -> str:
    return f"{format_local_time(starts_at, zone)} to {format_local_time(ends_at, zone)}"


def _fee(
    console: Console, heading: str, fee: Sequence[FeeLine], currency: str, months: str | None = None
) -> None:
    if not fee:
        return
    _heading(console, heading)
    table = _table("days in service", "how", f">{currency}")
    for one in fee:
        price = format_amount(one.price) + (f" / {one.months} months" if one.months > 1 else "")
        whole = f"billing period from {one.billed_from}" if one.billed_from else "month"
        how = f"{price} x {one.days} / {one.of_days} days of the {whole}"
        how = f"usage {how} in service" if one.is_usage else how
        table.add_row(f"{one.first} to {one.last}", how, format_fraction(Fraction(one.exact)))
    total = sum((Fraction(one.exact) for one in fee), Fraction(0))
    if len(fee) > 1:
        table.add_row("total", "", format_fraction(total))
    if months:
        how = f"total / {format_fraction(Fraction(months))} months in service"
        table.add_row("mean monthly fee", how, format_fraction(total / Fraction(months)))
    _show(console, table)


def _sum(console: Console, found: Explanation, money: str) -> None:
    _heading(console, "The calculation")
    table = _table("what", "how", f">{found.credit.currency}", ">exactly")
    for step in found.steps:
        table.add_row(step.what, step.how, format_fraction(Fraction(step.exact)), step.exact)
    exact = str(found.credit.calculation.get("exact", "0"))
    table.add_row("total", "", format_fraction(Fraction(exact)), exact, end_section=True)
    table.add_row("rounded once, half up", "", Text(earned_amount(found.credit), "bold"), "")
    _show(console, table)
    _lines(console, filter(None, [describe_limit(found.credit)]))
    if found.cap:
        _lines(console, (f"  {one.credit}: {format_amount(one.total)}" for one in found.cap.used_by))
    _lines(console, [f"So the credit is {money}."])


def _revisions(console: Console, found: Explanation) -> None:
    _heading(console, "Revisions")
    table = _table(">rev.", "recorded (UTC)", "caused by", ">amount", ">total")
    for one in found.revisions:
        recorded = format_instant(one.recorded_at) if one.recorded_at is not None else "-"
        amounts = (format_amount(one.amount), format_amount(one.total))
        table.add_row(str(one.revision), recorded, Text(one.cause), *amounts)
    _show(console, table)


def _changed_since(console: Console, found: Explanation) -> None:
    if not (granted := found.as_granted):
        return
    _heading(console, f"Changed since revision {found.credit.revision}, for the same amount")
    rows = []
    if "uptime_percent" in granted and found.figures:
        rows.append(("uptime", f"{granted['uptime_percent']} % then, {found.figures.uptime_percent} % now"))
    if "down_ms" in granted:
        rows.append(
            ("down", f"{format_duration(granted['down_ms'])} then, {format_duration(found.down_ms)} now")
        )
    _grid(console, rows or [("details of the calculation", "--json has the earlier ones in as_granted")])
    _lines(
        console, ["The figures above are the present ones. The proof is of the revision as it was granted."]
    )


def _proof(console: Console, found: Explanation) -> None:
    journal = found.credit.journal
    _heading(console, "Proof")
    place = f"partition {journal.partition}, up to offset {journal.offset}"
    replayed = f"{found.replayed_entries} journal entries ({place})"
    limits = []
    if found.newer_python:
        text = f"{found.newer_python} {replayed} lead to the revisions above."
    elif found.replay_agrees and found.checkpoints:
        offsets = ", ".join(map(str, found.checkpoints))
        start = (
            "the checkpoint before offset" if len(found.checkpoints) == 1 else "checkpoints before offsets"
        )
        text = (
            f"replay agrees, from {start} {offsets}: {replayed} lead to the same revisions and digests, "
            "byte for byte"
        )
        limits.append(
            "Not checked: the journal before a checkpoint, and that it leads to the state and the events of "
            "targets that are kept there. --full-replay and `garant verify` check that."
        )
    elif found.replay_agrees:
        text = f"replay agrees: {replayed} lead to the same revisions, byte for byte"
    else:
        text = f"REPLAY DISAGREES: {replayed} lead to other revisions. Do not rely on this credit."
    _lines(console, [text, f"digest {journal.digest}", *limits, *found.replay_notes])


def _heading(console: Console, text: str) -> None:
    console.print()
    console.print(Text(text, style="bold cyan"))


def _lines(console: Console, lines: Iterable[str]) -> None:
    for line in lines:
        body = line.lstrip()
        console.print(Padding(Text(body), (0, 0, 0, 2 + len(line) - len(body))))


def _grid(console: Console, rows: Iterable[tuple[str, str]]) -> None:
    table = Table.grid(padding=(0, 3))
    for name, text in rows:
        table.add_row(Text(name, style="dim"), Text(text))
    _show(console, table)


def _table(*columns: str) -> Table:
    """A table without lines. A column whose name begins with ">" is aligned to the right."""
    table = Table(box=None, header_style="bold", pad_edge=False, padding=(0, 2, 0, 0))
    for name in columns:
        table.add_column(name.lstrip(">"), justify="right" if name.startswith(">") else "left")
    return table


def _show(console: Console, table: Table, indent: int = 2) -> None:
    console.print(Padding(table, (0, 0, 0, indent), expand=False))
