"""Each credit is booked once for ever; what contradicts the ledger is kept aside, never booked, never
dropped."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from garant.errors import NotFound
from garant.events import Credit
from garant.events.codec import Undecodable, decode_credit, encode
from garant.money import Amount
from services.billing.credits.conflicting import list_conflicting, resolve_conflicting
from shared.database import write_transaction
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, Billing, book_credit, credit


@ON_BOTH
def test_a_record_that_comes_again_after_any_time_changes_nothing(billing: Billing) -> None:
    billing.start()
    record = credit("33.27")
    assert billing.book(record) == "booked"
    billing.issue("2026-01-01")
    assert [billing.book(record) for _ in range(3)] == ["repeat"] * 3
    assert billing.open_amounts() == {CREDIT: "0.00"}
    assert billing.read(list_conflicting) == []


def test_a_record_with_a_field_that_we_do_not_know_is_booked_whatever_is_in_it(billing: Billing) -> None:
    data = encode(credit("33.27"))[:-1] + b',"later":"\xff"}'
    results = [
        book_credit(
            billing.engine, decode_credit(data), data, "sla.credits/0/0/0", billing.clock, billing.limits
        )
        for _ in range(2)
    ]
    assert results == ["booked", "repeat"]


@pytest.mark.parametrize(
    "other",
    [
        pytest.param(credit("99.99"), id="same id, other amount"),
        pytest.param(credit("33.27", at=(1, 5, 0)), id="new record, same revision"),
        pytest.param(credit("33.27", revision=0, period="2025-12"), id="revisions count from 1"),
        pytest.param(credit("33.27", currency="EUR"), id="other currency"),
        pytest.param(credit("33.27", account="A-2"), id="other account"),
        pytest.param(
            replace(credit("33.27", period="2025-12"), credit="S-1/uptime/x"), id="id names another"
        ),
        pytest.param(
            replace(credit("33.27", period="2025-12"), total=Amount(1)), id="first is not its total"
        ),
        pytest.param(
            replace(credit("1.00", period="2025-12"), journal=credit("33.27").journal), id="same record"
        ),
        pytest.param(
            credit("1.00", total="34.27", revision=2, currency="EUR"), id="later revision, other currency"
        ),
    ],
)
@ON_BOTH
def test_a_record_that_contradicts_the_ledger_waits_until_a_person_decides(
    billing: Billing, other: Credit
) -> None:
    billing.book(credit("33.27"))
    assert [billing.book(other) for _ in range(2)] == ["quarantined"] * 2
    assert billing.open_amounts() == {CREDIT: "33.27"}
    (conflicting,) = billing.read(list_conflicting)
    assert (conflicting.times_seen, conflicting.amount, conflicting.origin) == (
        2,
        other.amount,
        "sla.credits/0/7/0",
    )
    with write_transaction(billing.engine) as connection:
        resolve_conflicting(connection, conflicting.id, "told the operators", billing.clock)
    assert billing.read(list_conflicting) == []
    with pytest.raises(NotFound), write_transaction(billing.engine) as connection:
        resolve_conflicting(connection, conflicting.id, "again", billing.clock)


@pytest.mark.parametrize(
    ("record", "why"),
    [
        (replace(credit("1.00"), currency="FRANC"), "currency"),
        (replace(credit("1.00"), account=""), "account"),
        (replace(credit("1.00"), period="x" * 201), "period"),
        (replace(credit("1.00"), subscription="S\0"), "U\\+0000"),
        (replace(credit("1.00"), revision=2**31), "revision"),
        (credit("1.00", at=(0, 2**63, 0)), "journal.offset"),
        (credit("1.00", at=(-1, 0, 0)), "journal.partition"),
    ],
)
def test_a_credit_that_no_ledger_can_store_is_undecodable(record: Credit, why: str) -> None:
    with pytest.raises(Undecodable, match=why):
        decode_credit(encode(record))
    assert decode_credit(encode(credit("1.00"))) == credit("1.00")
