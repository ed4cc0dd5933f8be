"""Prints the credits that an import, a correction or an event would cause, as text or as JSON."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Sequence
from typing import Any
from urllib.parse import urlsplit

import click
from msgspec import to_builtins

from cli.local.find_broker import find_kafka
from cli.local.run_state import read_run
from cli.terminal.output import one_line
from garant.client import BILLING
from garant.errors import OperatorError
from garant.events import Event
from garant.home import home_folder
from garant.money import format_amount
from services.audit.previews.credit_preview import preview_credits
from shared.clock import wall_clock
from shared.kafka.wait import wait_for_broker
from shared.previews.credit_preview import CreditChange, CreditPreview
from shared.previews.fetch_preview import mark_held
from shared.settings import KafkaSettings

_COLUMNS = ("customer", "month", "credit", "change", "currency", "before", "after", "")
_AMOUNTS = ("before", "after")
_THIS_MACHINE = ("127.0.0.1", "localhost", "::1")


def reach_kafka() -> KafkaSettings:
    """Returns the installation's Kafka settings, after a single attempt to reach the broker. Raises an
    OperatorError if the broker does not answer, or if it is unclear which broker to use."""
    settings = KafkaSettings()
    urls = [url for name in ("STATUS", "BILLING") if (url := os.environ.get(f"GARANT_{name}_URL"))]
    if urls and "bootstrap" not in settings.model_fields_set:
        # The Kafka on this machine may be that of another installation, with other credits.
        is_here = all(urlsplit(url).hostname in _THIS_MACHINE for url in urls)
        if not is_here or read_run(home_folder().absolute()) is None:
            raise OperatorError("Set GARANT_KAFKA_BOOTSTRAP: credits are computed from the journal on Kafka.")
    settings = find_kafka()
    wait_for_broker(settings.model_copy(update={"wait_s": 0.0}))
    return settings


def try_preview(events: Sequence[Event]) -> CreditPreview | None:
    """Returns the credits that would follow from `events`. If the journal cannot be read, prints a warning on
    standard error and returns None."""
    try:
        return mark_held(BILLING, preview_credits(reach_kafka(), events, wall_clock()))
    except OperatorError as error:
        report_unknown(error)
        return None


def report_unknown(error: OperatorError) -> None:
    """Says on standard error why no credits are shown."""
    click.echo(f"warning: The credits that follow cannot be shown. {error}", err=True)


def print_credits(preview: CreditPreview, *, err: bool = False) -> None:
    """Prints the credits by customer and month, followed by totals and warnings."""
    for line in (*_table(preview.changes), *_summary(preview)):
        click.echo(line, err=err)


def credits_as_json(preview: CreditPreview) -> dict[str, Any]:
    """Returns the preview's credits and totals for JSON. `held` is None if billing could not be asked."""
    return {
        "credits": [
            {
                **{name: getattr(each, name) for name in ("account", "subscription", "credit", "cause")},
                **{"month": each.month, "currency": each.currency, "change": each.kind},
                **{name: format_amount(getattr(each, name)) for name in (*_AMOUNTS, "difference", "highest")},
                "uptime_percent": each.uptime_percent,
                "due_to_unmeasured_time": each.is_due_to_gaps,
                "subscription_ended": each.has_ended,
                **({"claim": {"until": each.claim_until}} if each.needs_claim else {}),
                **({"at_end": "forfeited"} if each.forfeits else {}),
                **({"payable": format_amount(each.payable)} if each.payable else {}),
                **({"overpaid": format_amount(each.overpaid)} if each.overpaid else {}),
                **({"imported": True} if each.is_imported else {}),
                **({"limited_by": each.limited_by} if each.limited_by else {}),
                "held": each.held if preview.knows_holds else None,
            }
            for each in preview.changes
        ],
        "totals": [
            {
                "currency": total.currency,
                "difference": format_amount(total.difference),
                "held": format_amount(total.held) if preview.knows_holds else None,
                "expected": format_amount(total.expected),
                **({"expired": format_amount(total.expired)} if total.expired else {}),
                **({"overpaid": format_amount(total.overpaid)} if total.overpaid else {}),
            }
            for total in preview.totals
        ],
        "unrecorded_events": preview.unrecorded,
        **({"terminations": to_builtins(preview.terminations)} if preview.terminations else {}),
    }


def _table(changes: Sequence[CreditChange]) -> list[str]:
    if not changes:
        return []
    rows = [_COLUMNS, *([one_line(cell) for cell in _row(each)] for each in changes)]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    lines = [
        "  ".join(
            cell.rjust(width) if name in _AMOUNTS else cell.ljust(width)
            for name, cell, width in zip(_COLUMNS, row, widths, strict=True)
        ).rstrip()
        for row in rows
    ]
    return [*lines, ""]


def _row(change: CreditChange) -> tuple[str, ...]:
    notes = [f"uptime {change.uptime_percent} %"] if change.uptime_percent else []
    notes += [f"limited by the {change.limited_by}"] if change.limited_by else []
    notes += ["on hold"] if change.held else []
    notes += [f"{format_amount(change.payable)} becomes payable"] if change.payable > 0 else []
    notes += [f"{format_amount(change.overpaid)} of the decrease already deducted"] if change.overpaid else []
    if change.is_expired:
        notes.append(f"expired after {change.claim_until}")
    elif change.needs_claim:
        notes.append(f"to be claimed by {change.claim_until}" if change.claim_until else "to be claimed")
    notes += ["subscription ended"] if change.has_ended else []
    if change.is_written_off:
        notes.append("forfeited, but refunded as far as an invoice had room, or in full with a successor")
    if change.highest > max(change.before, change.after):
        notes.append(f"{format_amount(change.highest)} for a moment")
    amounts = format_amount(change.before), format_amount(change.after)
    return (
        change.account,
        change.month,
        change.credit,
        change.kind,
        change.currency,
        *amounts,
        ", ".join(notes),
    )


def _summary(preview: CreditPreview) -> list[str]:
    kinds = Counter(each.kind for each in preview.changes)
    counts = ", ".join(f"{count} {kind}" for kind, count in kinds.items())
    lines = [f"Credits: {counts}." if kinds else "No credit changes."]
    for total in preview.totals:
        line = f"Total: {total.currency} {_signed(total.difference)}"
        if total.held:
            line += f", of which {format_amount(total.held)} on hold until `garant credit release`"
        if total.on_claim:
            line += f", of which {format_amount(total.on_claim)} only with `garant credit claim`"
        if total.expired:
            line += f", of which {format_amount(total.expired)} expired, as the time to claim it is over"
        if total.expected:
            period = "period" if preview.expects_quarter else "month"
            line += f"; {_signed(total.expected)} expected when the open {period} closes"
        lines.append(f"{line}.")
        if total.payable:
            lines.append(
                f"warning: {total.currency} {format_amount(total.payable)} becomes payable: credits that "
                "were unclaimed, expired or written off."
            )
        if total.overpaid:
            lines.append(
                f"warning: {total.currency} {format_amount(total.overpaid)} was already deducted or paid "
                "out, and will be overpaid. It is offset against other credits of the same subscription, "
                "and never invoiced."
            )
        if total.unclaimed_again:
            lines.append(f"{total.currency} {format_amount(total.unclaimed_again)} needs a claim again.")
    for one in preview.terminations:
        verb = "gains" if one.may_terminate else "loses"
        lines.append(f"warning: {one_line(one.subscription)} {verb} the right to terminate for {one.month}.")
    if imported := preview.imported:
        lines.append(
            f"Credits from imported history: {len(imported)}. Billing holds them until you answer with "
            "`garant credit paid-before` or `garant credit release-all --imported`."
        )
    if refunded := preview.refunded:
        lines.append(
            f"Credits of subscriptions that have ended: {len(refunded)}. If Garant issues your invoices, it "
            "issues and emails credit notes for these automatically."
        )
    if preview.revisions and not preview.knows_holds:
        lines.append(
            "Billing could not be asked which of them would be put on hold, become payable or be overpaid."
        )
    if preview.unrecorded:
        lines.append("This includes events that are published, but not recorded in the journal yet.")
    lines += [f"warning: An event would be rejected: {one_line(reason)}" for reason in preview.rejected]
    if gaps := preview.due_to_gaps:
        lines.append(
            f"warning: Unmeasured time is the cause of {len(gaps)} of these credits: uptime counts measured "
            "time only, so a short outage can be all that is known of a month. Give the whole observed "
            "period instead, for every target of these subscriptions: `garant outage import FILE "
            "--observed-from DATE --observed-until DATE`."
        )
    return lines


def _signed(hundredths: int) -> str:
    return f"{'+' if hundredths > 0 else ''}{format_amount(hundredths)}"
