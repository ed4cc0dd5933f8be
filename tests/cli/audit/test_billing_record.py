"""`garant explain` says of invoices and claims what billing says."""

from datetime import date

import pytest

from cli.audit.billing_record import describe_claim, describe_record, summarize_record
from garant.client.billing.credits import GET_CREDIT
from tests.services.billing.kit.basics import credit

CREDIT = credit("5.00", claim={"until": "2025-12-30"})
CLAIM = {"asked_on": "2025-12-05", "accepted": True, "reason": None}


def record(status="claimable", claim_until="2025-12-30", **fields):
    known = {"currency": "CHF", "granted": "5.00", "open": "0.00", "claimable": "5.00", "held": False}
    return GET_CREDIT.read(known | {"entries": [], "status": status, "claim_until": claim_until} | fields)


def entry(amount, invoice):
    return {"amount": amount, "invoice": invoice, "document": None, "author": None, "booked_at": "then"}


@pytest.mark.parametrize(
    ("booked", "expected"),
    [
        (record(), "It has to be claimed by 2025-12-30. That time runs from 2025-11-30, when"),
        (record(claim_until="2026-02-01"), "It has to be claimed by 2026-02-01. Billing has extended"),
        (record(claim_until=None), "It has to be claimed."),
        (record("expired"), "It was not claimed by 2025-12-30, so CHF 5.00 has expired."),
        (
            record("open", claims=[CLAIM]),
            "It had to be claimed by 2025-12-30, and was claimed on 2025-12-05.",
        ),
        (record("expired", claims=[CLAIM | {"accepted": False}]), "It was not claimed by"),
        (record("written-off"), "It has not been claimed. The deadline for a claim is 2025-12-30."),
        (record("open", claim_until=None), "It needs no claim"),
        ("Billing could not be asked.", "Under the terms, it has to be claimed by 2025-12-30."),
    ],
)
def test_the_claim_is_described_with_the_deadline_that_billing_applies(booked, expected):
    assert " ".join(describe_claim(CREDIT, date(2025, 11, 30), booked)).startswith(expected)


def test_the_invoice_is_named_and_a_voided_one_only_as_reversed():
    entries = [entry("-5.00", "R-1"), entry("5.00", "R-1"), entry("-5.00", "R-2")]
    booked = record("deducted", entries=entries, invoices=["R-2"], claims=[CLAIM])
    assert [" ".join(line.split()) for line in describe_record(booked)] == [
        "CHF 5.00 deducted from invoice R-2.",
        "CHF 5.00 was reversed on R-1 (booked at then).",
    ]
    summary = summarize_record(booked)
    assert (summary["invoices"], summary["claimed_on"]) == (["R-2"], date(2025, 12, 5))
