"""The part of `garant explain` that explains a credit down to the probe results, and proves it with a
replay."""

from __future__ import annotations

import sys
from functools import partial

import click
from msgspec import structs
from rich.console import Console

from cli.audit.billing_record import ask_billing, describe_record, summarize_record
from cli.audit.explanation_page import print_explanation
from cli.local.find_broker import connect_kafka, report_waiting
from cli.terminal.output import one_line
from garant.client import BILLING
from garant.client.billing.credits import GET_CREDIT
from garant.events.codec import encode
from garant.time import format_instant
from services.audit.explanations.credit_proof import prove_credit, prove_past_credit
from services.audit.explanations.probe_evidence import ReadArchive, find_evidence
from shared.terms.credit_periods import split_credit_id

_WIDTH = 100
"""The maximum line width of the printed explanation. A narrower terminal lowers it."""


def explain_credit(
    credit: str, archive: str | None, as_json: bool, full_replay: bool, as_of: int | None
) -> None:
    """Prints the credit's explanation, and exits with status 1 if its proof fails. Raises UnknownCredit."""
    if split_credit_id(credit)[1] == "goodwill":
        if as_of is not None:
            raise click.UsageError(
                "Goodwill is not in the journal. Without --as-of, all its dates are shown."
            )
        record = BILLING.call(GET_CREDIT, credit)
        lines = [f"{credit} is goodwill. Staff gave it, so there is no calculation to replay."]
        for one in (entry for entry in record.entries if entry.revision):
            done = "given" if one.revision == 1 else "taken back"
            lines.append(f"{one.booked_at}: {one.currency} {one.amount.lstrip('-')} {done}: {one.note}")
        lines += describe_record(record)
        document = {"credit": record.event, "billing": summarize_record(record)}
        click.echo(encode(document) if as_json else "\n".join(map(one_line, lines)))
        return
    settings = connect_kafka()
    if as_of is None:
        explanation = prove_credit(settings, credit, full_replay, report_waiting)
    else:
        explanation = prove_past_credit(settings, credit, as_of)
    evidence = find_evidence(settings, explanation.changes, None if archive is None else _reader_of(archive))
    booked = ask_billing(credit) if as_of is None else ""  # billing knows only the present
    if as_json:
        added = {"evidence": evidence, "billing": summarize_record(booked)}
        sys.stdout.buffer.write(encode(structs.asdict(explanation) | added) + b"\n")
        if booked and isinstance(booked, str):
            click.echo(f"warning: {booked}", err=True)
    else:
        if as_of is not None:
            click.echo(f"As of {format_instant(as_of)}. What was recorded later is left out.")
        console = Console(highlight=False)
        console.width = min(console.width, _WIDTH) if console.is_terminal else _WIDTH
        print_explanation(console, explanation, evidence, booked)
    if not explanation.replay_agrees:
        raise SystemExit(1)


def _reader_of(archive: str) -> ReadArchive:
    from cli.archive.read_archive import read_since  # only the archive needs pyarrow

    return partial(read_since, archive)
