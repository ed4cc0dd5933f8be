"""A statement says how a credit was settled."""

from datetime import date

import pytest

from garant.time import parse_instant
from services.billing.credits.balances import LedgerEntry
from services.billing.statements import pdf
from services.billing.statements.credits import list_credits
from services.billing.statements.emails.changes import summarize
from services.billing.statements.statement import Statement
from tests.services.billing.kit.invoice_documents import text_of
from tests.services.billing.kit.statements import NOVEMBER, OUTAGE, close_november, services

__all__ = ["services"]

OF_CREDIT = "A-1", "S-1", "S-1/uptime/2026-11"
BOOKED = "CHF", parse_instant("2026-12-02T10:00:00.000Z"), "uptime", "2026-11"


def settled(amount, purpose="payment", key="K", **fields):
    return LedgerEntry(
        2, "settlement", *OF_CREDIT, -amount, *BOOKED, purpose=purpose, settlement_key=key, **fields
    )


def credits_after(*settlements):
    granted = LedgerEntry(1, "credit", *OF_CREDIT, 50_00, *BOOKED, revision=1, total=50_00)
    return list_credits([granted, *settlements], date(2026, 11, 1), date(2026, 12, 5), "UTC")


@pytest.mark.parametrize("amount", [20_00, -20_00], ids=["payout", "waiver"])
def test_an_undone_settlement_is_left_out(amount):
    (credit,) = credits_after(settled(amount), settled(-amount, key="undone/K"))
    assert [(one.outcome, one.amount) for one in credit.parts] == [("open", 50_00)]


def test_each_kind_of_settlement_has_its_words_and_outdates_no_statement(services):
    close_november(services, OUTAGE)
    statement = Statement(**services.http.get(NOVEMBER).json())
    statement.credits = credits_after()
    sent = summarize(statement)
    for settlements, words in (
        ([settled(50_00)], "Paid out"),
        ([settled(80_00), settled(-30_00, key="W")], "Paid out: CHF 80.00. Excess waived: CHF 30.00"),
        ([settled(50_00, "offset")], "Offset against another credit"),
        ([settled(80_00), settled(-30_00, "offset")], "Excess offset against another credit: CHF 30.00"),
        ([settled(50_00, "credit-note", credit_note="2026-7")], "Settled by credit note 2026-7"),
        (
            [settled(80_00), settled(-30_00, "credit-note", credit_note="2026-7")],
            "Taken back on invoice or credit note 2026-7",
        ),
    ):
        statement.credits = credits_after(*settlements)
        text = " ".join(text_of(pdf.render_statement(statement, "en")).split())
        assert words in text
        assert "or offset" not in text
        assert summarize(statement) == sent
