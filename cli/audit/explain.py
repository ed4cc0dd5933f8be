"""`garant explain`: explains why a credit was granted, down to the probe results, and proves it with a
replay."""

from __future__ import annotations

import sys
from functools import partial

import click
from msgspec import structs
from rich.console import Console

from cli.audit.billing_record import ask_billing, describe_record, summarize_record
from cli.audit.explanation_page import print_explanation
from cli.format1.locations import archive_option
from cli.local.find_broker import connect_kafka, report_waiting
from cli.terminal.output import one_line
from garant.client import BILLING
from garant.client.billing.credits import GET_CREDIT
from garant.events.codec import encode
from services.audit.explanations.credit_proof import prove_credit
from services.audit.explanations.probe_evidence import ReadArchive, find_evidence
from shared.terms.credit_periods import split_credit_id

_WIDTH = 100
"""The maximum line width of the printed explanation. A narrower terminal lowers it."""


@click.command()
@click.argument("credit")
@archive_option(help="Read probe results that Kafka has deleted from this archive.")
@click.option(
    "--full-replay", is_flag=True, help="Replay the journal from its beginning, not from a checkpoint."
)
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object instead of text.")
def explain(credit: str, archive: str | None, as_json: bool, full_replay: bool = False) -> None:
    """Explain why a credit was granted, and verify it.

    CREDIT is its id, like S-1/outage/2026-10-10T00:00:00.000Z. Exit status 1 if a replay of the journal leads
    to another credit.
    """
    if split_credit_id(credit)[1] == "goodwill":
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
    explanation = prove_credit(settings, credit, full_replay, report_waiting)
    evidence = find_evidence(settings, explanation.changes, None if archive is None else _reader_of(archive))
    booked = ask_billing(credit)
    if as_json:
        added = {"evidence": evidence, "billing": summarize_record(booked)}
        sys.stdout.buffer.write(encode(structs.asdict(explanation) | added) + b"\n")
        if isinstance(booked, str):
            click.echo(f"warning: {booked}", err=True)
    else:
        console = Console(highlight=False)
        console.width = min(console.width, _WIDTH) if console.is_terminal else _WIDTH
        print_explanation(console, explanation, evidence, booked)
    if not explanation.replay_agrees:
        raise SystemExit(1)


def _reader_of(archive: str) -> ReadArchive:
    from cli.archive.read_archive import read_since  # only the archive needs pyarrow

    return partial(read_since, archive)
