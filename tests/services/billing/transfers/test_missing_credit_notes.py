"""Staff are told of each credit note that a webhook without upserts is not asked for. Today is 15 January
2026."""

import pytest
from sqlalchemy import event, update

from garant.money import format_amount
from garant.time import DAY, MINUTE
from services.billing.invoices.settlements import settle_credit
from services.billing.tables import credit_transfers
from services.billing.transfers.connectors.csv_file.connector import CsvConnector, CsvSettings
from services.billing.transfers.missing_credit_notes import list_missing_credit_notes
from services.billing.transfers.webhook_upserts import decide_webhook_upserts
from shared.calendar import local_date
from shared.database import write_transaction
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, RULES, credit
from tests.services.billing.kit.connectors import ACCEPTED, UNAVAILABLE, UNKNOWN, webhook  # noqa: F401


@pytest.fixture
def missing(billing, webhook):  # noqa: F811
    def read(among=None, connector=webhook.connector):
        scope = connector, RULES.zone, local_date(billing.clock(), RULES.zone), among
        found = billing.read(lambda connection: list(list_missing_credit_notes(connection, *scope)))
        assert {one.reason for one in found} <= {"needs-credit-note"}
        return {one.credit: format_amount(one.amount) for one in found}

    billing.start()
    return read


@pytest.fixture
def call(webhook):  # noqa: F811
    return webhook.transfer


@ON_BOTH
async def test_a_deduction_is_listed_from_the_end_until_its_credit_note_is_recorded(
    billing,
    call,
    missing,
    webhook,  # noqa: F811
):
    billing.book(credit("5.00"))
    await call(ACCEPTED)
    billing.cancel("2026-01-16")
    assert missing() == {}
    billing.clock.now += DAY
    await call(ACCEPTED)
    assert (missing(), missing(["S-1"]), missing(["S-2"])) == ({CREDIT: "5.00"}, {CREDIT: "5.00"}, {})
    assert billing.open_items(connector=webhook.connector) == [(CREDIT, "credit", "5.00")]
    for amount, left in ((2_00, {CREDIT: "3.00"}), (3_00, {})):
        settle_credit(
            billing.engine, "S-1", CREDIT, amount, f"K-{amount}", "", billing.clock, document="CN-1"
        )
        assert missing() == left
        await call(ACCEPTED)
        assert missing() == left


async def test_a_withdrawn_cancellation_and_a_decline_need_no_credit_note(billing, call, missing):
    billing.book(credit("5.00"))
    await call(ACCEPTED)
    for end, listed in (("2026-01-15", True), (None, False), ("2026-01-10", True)):
        billing.cancel(end)
        assert bool(missing()) == listed
    billing.decline()
    assert missing() == {}


@pytest.mark.parametrize(
    ("answer", "listed"), [(UNAVAILABLE, {CREDIT: "5.00"}), (UNKNOWN, {})], ids=["unanswered", "refused"]
)
async def test_a_credit_is_listed_only_if_its_deduction_may_have_arrived(
    billing, call, missing, answer, listed
):
    """After a refused deduction, the webhook is asked for the credit note."""
    billing.book(credit("5.00"))
    await call(answer)
    billing.cancel("2026-01-15")
    assert missing() == listed
    await call(ACCEPTED)
    assert missing() == listed


@ON_BOTH
async def test_without_a_record_of_the_first_call_the_time_of_the_cancellation_decides(
    billing, call, missing
):
    billing.book(credit("5.00"))
    await call(ACCEPTED)
    billing.cancel("2026-01-01")
    billing.clock.now += MINUTE
    billing.book(credit("7.00", period="2025-12"))
    await call(ACCEPTED)
    with write_transaction(billing.engine) as connection:
        connection.execute(update(credit_transfers).values(first_call=None))
    assert missing() == {CREDIT: "5.00"}


async def test_a_forfeited_credit_is_not_listed(billing, call, missing):
    billing.book(credit("5.00", period="2026-01", at_end="forfeited"))
    await call(ACCEPTED)
    billing.cancel("2026-01-15")
    assert missing() == {}


async def test_nothing_is_listed_where_the_connector_asks_for_the_credit_note(
    billing, call, missing, tmp_path
):
    billing.book(credit("5.00"))
    await call(ACCEPTED)
    billing.cancel("2026-01-15")
    assert missing(connector=CsvConnector(CsvSettings(file=tmp_path / "credits.csv"))) == {}
    assert missing(connector=None) == {}
    decide_webhook_upserts(billing.engine, "webhook", setting=True)
    assert missing() == {}


async def test_the_number_of_queries_does_not_grow_with_the_list(billing, call, missing):
    ids = [f"S-{number}" for number in range(2, 7)]
    for id in ids:
        billing.start(id)
        billing.book(credit("5.00", subscription=id))
    await call(ACCEPTED)
    for id in ids:
        billing.cancel("2026-01-15", id)
    queries = []
    event.listen(billing.engine, "before_cursor_execute", lambda *_: queries.append(1))
    assert len(missing(ids[:1])) == 1
    for_one = len(queries)
    assert (len(missing()), len(queries)) == (5, 2 * for_one)
