"""`garant explain`: explains why a credit was granted, down to the probe results, and proves it with a
replay."""

from __future__ import annotations

import sys
from functools import partial

import click
from msgspec import structs
from rich.console import Console

from cli.audit.explanation_page import print_explanation
from cli.format1.locations import archive_option
from cli.local.find_broker import connect_kafka, report_waiting
from cli.terminal.output import one_line
from garant.client import BILLING
from garant.client.billing.credits import GET_CREDIT, CreditRecordResponse
from garant.errors import OperatorError
from garant.events.codec import encode
from services.audit.explanations.credit_proof import prove_credit
from services.audit.explanations.probe_evidence import ReadArchive, find_evidence
from shared.terms.credit_periods import split_credit_id

_WIDTH = 100
"""The maximum line width of the printed explanation. A narrower terminal lowers it."""
_BILLING_TIMEOUT_S = 5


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
        lines += _describe_decisions(record)
        click.echo(encode({"credit": record.event}) if as_json else "\n".join(map(one_line, lines)))
        return
    settings = connect_kafka()
    explanation = prove_credit(settings, credit, full_replay, report_waiting)
    evidence = find_evidence(settings, explanation.changes, None if archive is None else _reader_of(archive))
    if as_json:
        sys.stdout.buffer.write(encode(structs.replace(explanation, evidence=tuple(evidence))) + b"\n")
    else:
        console = Console(highlight=False)
        console.width = min(console.width, _WIDTH) if console.is_terminal else _WIDTH
        try:
            record = BILLING._replace(timeout_s=_BILLING_TIMEOUT_S).call(GET_CREDIT, credit)
            lines, until = _describe_decisions(record), record.claim_until
        except OperatorError:  # an auditor may have access to Kafka alone
            lines, until = ["Billing could not be asked whether this credit is declined or on hold."], None
        print_explanation(console, explanation, evidence, until)
        for line in lines:
            click.echo(f"\n{one_line(line)}")
    if not explanation.replay_agrees:
        raise SystemExit(1)


def _describe_decisions(record: CreditRecordResponse) -> list[str]:
    """Describes what only billing knows of a credit: declines, holds, and another system's deductions."""
    lines = [f"{record.currency} {record.open} is on hold until staff release it."] if record.held else []
    if record.declined != "0.00":
        lines.insert(0, f"{record.currency} {record.declined} is declined: {record.decline_reason}")
    for one in (entry for entry in record.entries if entry.document):
        done = "deducted" if one.amount.startswith("-") else "reversed"
        document = f"{one.document} of {one.document_date}" if one.document_date else one.document
        booked = f"booked at {one.booked_at}" + (f" by {one.author}" if one.author else "")
        if one.amount == "0.00":
            lines.append(f"The date of {one.document} is {one.document_date} ({booked}).")
        else:
            lines.append(f"{one.currency} {one.amount.lstrip('-')} was {done} on {document} ({booked}).")
    return lines


def _reader_of(archive: str) -> ReadArchive:
    from cli.archive.read_archive import read_since  # only the archive needs pyarrow

    return partial(read_since, archive)
