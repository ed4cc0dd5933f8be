"""Describes what only billing knows of a credit: its invoices, its claim, declines and holds."""

from collections.abc import Iterator
from datetime import date
from typing import Any

from garant.client import BILLING, RequestRefused
from garant.client.billing.credits import GET_CREDIT, ClaimResponse, CreditRecordResponse
from garant.errors import OperatorError
from garant.events import Credit
from shared.figures.late_wording import late_locale
from shared.figures.settlements import word_settlements

type BillingAnswer = CreditRecordResponse | str
"""Billing's record of a credit, or a sentence that says why there is none."""

_TIMEOUT_S = 5


def ask_billing(credit: str) -> BillingAnswer:
    """Asks billing for a credit. A failure is no error, because an auditor may have access to Kafka alone."""
    try:
        return BILLING._replace(timeout_s=_TIMEOUT_S).call(GET_CREDIT, credit)
    except OperatorError as error:
        if isinstance(error, RequestRefused) and error.status == 404:
            return "Billing has not booked this credit."
        return "Billing could not be asked about invoices, holds, declines, claims or an extended deadline."


def summarize_record(record: BillingAnswer) -> dict[str, Any] | None:
    """Returns the field `billing` of `garant explain --json`."""
    if isinstance(record, str):
        return None
    names = "status", "open", "claimable", "declined", "invoices", "claim_until"
    claim = _find_claim(record)
    return {name: getattr(record, name) for name in names} | {"claimed_on": claim and claim.asked_on}


def describe_claim(credit: Credit, runs_from: date | None, record: BillingAnswer) -> Iterator[str]:
    """Says whether and until when a credit has to be claimed. Billing's deadline applies, and the deadline in
    the credit's calculation only stands in for it. `runs_from` is the date from which the latter runs."""
    claim = credit.calculation.get("claim")
    stated = claim and claim["until"]
    until = stated if isinstance(record, str) else record.claim_until and str(record.claim_until)
    by = f" by {until}" if until else ""
    if isinstance(record, str):
        yield from [f"Under the terms, it has to be claimed{by}."] if claim else []
    elif made := _find_claim(record):
        on = "" if made.is_restored else f" on {made.asked_on}"
        yield f"It had to be claimed{by}, and was claimed{on}."
    elif record.status == "expired":
        yield f"It was not claimed{by}, so {record.currency} {record.claimable} has expired."
    elif record.status == "claimable":
        yield f"It has to be claimed{by}."
    elif until:
        yield f"It has not been claimed. The deadline for a claim is {until}."
    elif claim and record.status in ("open", "held"):
        yield "It needs no claim, because it was first granted without that condition."
    if stated and until and until > stated:
        yield f"Billing has extended the time, which ran until {stated}."
    elif until and runs_from:
        yield f"That time runs from {runs_from}, when the last outage that counts ended."


def describe_record(record: BillingAnswer) -> Iterator[str]:
    """Says which documents have deducted a credit, and what has become of the rest."""
    if isinstance(record, str):
        yield from filter(None, [record])
        return
    yield from filter(None, [word_settlements(late_locale("en"), record)])
    for one in record.entries:
        is_deduction = one.amount.startswith("-")
        if number := one.document or (not is_deduction and (one.invoice or one.credit_note)):
            document = f"{number} of {one.document_date}" if one.document_date else number
            booked = f"booked at {one.booked_at}" + (f" by {one.author}" if one.author else "")
            done = (
                f"{record.currency} {one.amount.lstrip('-')} was {'deducted' if is_deduction else 'reversed'}"
            )
            if one.amount == "0.00":
                yield f"The date of {number} is {one.document_date} ({booked})."
            else:
                yield f"{done} on {document} ({booked})."
    if record.declined != "0.00":
        yield f"{record.currency} {record.declined} is declined: {record.decline_reason}"
    if record.held:
        yield f"{record.currency} {record.open} is on hold until staff release it."
    elif record.status == "open" and not record.open.startswith("-"):
        yield f"{record.currency} {record.open} has yet to be deducted."
    elif not record.invoices:
        yield "No invoice has deducted it."


def _find_claim(record: CreditRecordResponse) -> ClaimResponse | None:
    return next((one for one in record.claims if one.accepted), None)
