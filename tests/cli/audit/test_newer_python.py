"""An installation that release 0.3.0 wrote on Python 3.14 is upgraded: no credit changes unseen, and no audit
accuses it. python314_histories.py has written what that release published."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable
from copy import copy
from datetime import date
from pathlib import Path

import pytest
from click.testing import CliRunner, Result
from msgspec.structs import replace
from sqlalchemy import Engine, func, insert, select

from cli.main import app
from garant.errors import Conflict
from garant.events import SubscriptionChanged
from garant.events.codec import decode_credit, decode_emitted_event, decode_entry, encode, encode_entry
from garant.money import Amount, format_amount
from services.audit.explanations.quick_explanation import explain_progressively
from services.billing.credits.balances import compute_balances
from services.billing.credits.conflicting import list_conflicting
from services.billing.credits.events import record_use
from services.billing.credits.holds.release import list_held_credits
from services.billing.credits.holds.store import store_closed_months
from services.billing.credits.ledger import ReceivedCredit, book_conflicting, book_credits, read_entries
from services.billing.credits.limits import CreditLimits
from services.billing.restore.database import BILLING_DATABASE, book_lost_credits
from services.billing.tables import closed_months, credit_events, unbooked_events
from services.sla.runtime.newer_python import acceptance_may_differ, find_divergence
from services.sla.runtime.state_store import StateStore
from shared.database import read_transaction, write_transaction
from shared.kafka.blocking_reader import Record, read_topic
from shared.kafka.publish import service_broker
from shared.settings import KafkaSettings
from shared.topics import CREDITS, JOURNAL, MONTHS, SLA_STATE, TOPIC_OF
from tests.cli.kit.verified_history import differences, verify
from tests.kit.databases import SetClock, migrated_database
from tests.services.audit.kit.example_journal import Publish
from tests.services.audit.kit.python314_histories import FOLDER, HISTORIES, TARGETS, JournalEntries
from tests.services.sla.kit.service import published, replayed, sla_service

NO_LIMITS = CreditLimits(None, None, "UTC")


def published_then(name: str) -> list[bytes]:
    return (FOLDER / f"{name}.published.jsonl").read_bytes().splitlines()


class ReleasedHistory:
    """Kafka and billing's ledger as the release has left them."""

    def __init__(self, kafka: KafkaSettings, publish: Publish, billing: Engine, name: str) -> None:
        self.kafka, self.billing, self.name = kafka, billing, name
        for entry in HISTORIES[name]:
            publish(JOURNAL, entry, 0, {"rules": "6"})
        for data in published_then(name):
            publish(TOPIC_OF[type(decode_emitted_event(data))], data)
        self.now = decode_entry(HISTORIES[name][-1]).recorded_at
        self.consume()

    def consume(self) -> None:
        """Gives billing both topics from their beginning, so that it sees most records again."""
        values = [record.value for record in read_topic(self.kafka, CREDITS)]
        received = [ReceivedCredit(decode_credit(one), one, "sla.credits/0/0/0") for one in values]
        book_credits(self.billing, received, SetClock(), NO_LIMITS)
        months = [decode_emitted_event(record.value) for record in read_topic(self.kafka, MONTHS)]
        store_closed_months(self.billing, months, "sla.credits/0", -1)

    def upgrade(self) -> None:
        asyncio.run(self._save_snapshot())
        self.run()

    def run(self) -> None:
        async def catch_up() -> None:
            async with sla_service(self.kafka, lambda: self.now) as service:
                await service.until(lambda: set(replayed(self.kafka)) <= set(published(self.kafka)))

        asyncio.run(catch_up())
        self.consume()

    async def _save_snapshot(self) -> None:
        broker, store = service_broker(self.kafka, "sla"), StateStore(self.kafka, SLA_STATE, 5, 0)
        await broker.start()
        pieces = await store.write_compressed(broker, (FOLDER / f"{self.name}.snapshot").read_bytes())
        await store.write_manifest(broker, pieces, len(HISTORIES[self.name]) - 1)
        await broker.stop()

    def totals(self) -> dict[str, str]:
        with read_transaction(self.billing) as connection:
            balances = compute_balances(read_entries(connection, *TARGETS))
        assert not any(one.incomplete for one in balances)
        return {one.subscription: format_amount(one.granted) for one in balances if one.granted}

    def held(self) -> dict[str, str | None]:
        with read_transaction(self.billing) as connection:
            return {one.subscription: one.review for one in list_held_credits(connection)}

    def conflicting(self) -> list[tuple[str, int]]:
        with read_transaction(self.billing) as connection:
            return [(one.subscription, one.id) for one in list_conflicting(connection)]


@pytest.fixture
def installation(
    topics: KafkaSettings, publish: Publish, billing: Engine
) -> Callable[[str], ReleasedHistory]:
    return lambda name: ReleasedHistory(topics, publish, billing, name)


def explain(subscription: str) -> tuple[int, str]:
    result: Result = CliRunner().invoke(app, ["explain", f"{subscription}/uptime/2026-11"])
    return result.exit_code, " ".join(f"{result.output} {result.exception}".split())


@pytest.mark.parametrize("name", HISTORIES)
def test_the_earlier_reading_is_replayed_byte_for_byte(name: str) -> None:
    records = [Record(0, 0, 0, None, data, {}) for data in published_then(name)]
    found = find_divergence(JournalEntries(HISTORIES[name]), 0, records)
    assert [data for _, data in found.theirs] == published_then(name)
    assert any(map(acceptance_may_differ, HISTORIES[name])) == (name != "words")


def test_an_entry_of_the_present_rules_has_no_other_reading() -> None:
    class Later(JournalEntries):
        def read_partition(self, partition: int) -> list[Record]:
            return [one._replace(headers={"rules": "7"}) for one in super().read_partition(partition)]

    assert find_divergence(Later(HISTORIES["amounts"]), 0, []) is None


def test_an_escaped_hour_24_is_noticed() -> None:
    assert acceptance_may_differ(rb'{"event":{"at":"2026-11-10T24\u003A00:00Z"}}')


@pytest.mark.slow
def test_other_words_change_no_credit_and_hide_no_forgery(installation, publish: Publish) -> None:
    ours = installation("words")
    before = ours.totals()
    for upgrade in (lambda: None, ours.upgrade):
        upgrade()
        assert (ours.totals(), ours.held(), ours.conflicting()) == (before, {}, [])
        result = verify()
        assert (result.exit_code, "on a Python newer than 3.11" in result.output) == (0, True), result.output
        status, text = explain("stays")
        assert (status, "Only the digests of this credit differ" in text) == (0, True), text
    *_, shown = explain_progressively(ours.kafka, "stays/uptime/2026-11")
    assert (shown.replay_agrees, len(shown.revisions)) == (True, 1)

    forged = published_then("words")[-1].replace(b'"2500.00"', b'"2600.00"')
    where = publish(CREDITS, forged)
    assert list(differences()) == [f"unexpected-event:{where}"]
    status, text = explain("stays")
    assert (status, "REPLAY DISAGREES" in text) == (1, True)


@pytest.mark.slow
def test_credits_that_change_wait_for_a_person(installation, publish: Publish) -> None:
    ours = installation("amounts")
    changed = ["gains", "loses", "regains"]
    undecided = {f"restated-credit:{one}/uptime/2026-11" for one in changed}
    assert {one for one in differences() if "missing-event" not in one} == undecided
    status, text = explain("regains")
    assert (status, "total of CHF 0.00; the present rules lead to 2500.00" in text) == (1, True), text

    ours.upgrade()
    assert ours.totals() == {"loses": "2500.00", "stays": "2500.00"}
    assert ours.held() == {"loses": "restated"}
    assert [name for name, _ in ours.conflicting()] == changed
    assert set(differences()) == undecided
    assert "the present rules lead to 0.00" in explain("loses")[1]
    assert [explain(one)[0] for one in ("gains", "stays", "regains")] == [0, 0, 0]
    with read_transaction(ours.billing) as connection:
        months = connection.execute(select(*closed_months.c["subscription", "revision", "met"])).all()
    assert sorted(months) == [(one, 1, one == "loses") for one in sorted(TARGETS)]
    assert "Leave out --from-snapshot" in verify("--from-snapshot").output

    for _, id in ours.conflicting():
        book_conflicting(ours.billing, id, "as the rules say", SetClock())
    ours.consume()
    assert ours.totals() == dict.fromkeys(("gains", "stays", "regains"), "2500.00")
    assert (ours.held(), ours.conflicting(), differences()) == ({}, [], {})

    for price in 2_000_000, 3_000_000:  # the ledger has other revisions with the numbers of these
        event = SubscriptionChanged("A-1", "regains", date(2026, 11, 1), Amount(price))
        publish(JOURNAL, encode_entry(ours.now, encode(event)), 0, {"rules": "7"})
    ours.run()
    (_, first), (_, second) = ours.conflicting()
    assert ours.held() == {"regains": "restated"}
    with pytest.raises(Conflict, match=f"{second} has a later total"):
        book_conflicting(ours.billing, first, "too early", SetClock())
    book_conflicting(ours.billing, second, "the new price", SetClock())
    assert (ours.totals()["regains"], ours.held()) == ("7500.00", {})
    assert [one.partition(":")[0] for one in differences()] == ["missing-entry"]  # `first` is undecided

    restated = next(one for one in read_topic(ours.kafka, CREDITS) if json.loads(one.value)["revision"] == 0)
    where = publish(CREDITS, encode(replace(decode_credit(restated.value), total=Amount(1))))
    assert f"unexpected-event:{where}" in differences()


def test_a_restore_does_not_turn_a_paid_restatement_into_a_debt(
    installation: Callable[[str], ReleasedHistory], tmp_path: Path
) -> None:
    upgraded = installation("amounts")
    upgraded.upgrade()
    (folder := tmp_path / "dump").mkdir()
    with migrated_database("sqlite", folder, BILLING_DATABASE) as dump:
        restored = copy(upgraded)
        restored.billing = dump
        restored.consume()
        with write_transaction(upgraded.billing) as connection:
            dumped = connection.scalar(select(func.max(credit_events.c.sequence)))
        book_conflicting(upgraded.billing, dict(upgraded.conflicting())["regains"], "agreed", SetClock())
        with write_transaction(upgraded.billing) as connection:
            [credit] = compute_balances(read_entries(connection, "regains"))
            paid = {"kind": "settlement", "note": "paid", "author": "rita", "settlement_key": "k"}
            record_use(
                connection, SetClock()(), "bank", credit, Amount(-credit.open), purpose="payment", **paid
            )
            lost = connection.execute(select(credit_events).where(credit_events.c.sequence > dumped)).all()
        with write_transaction(dump) as connection:
            for row in lost:
                settled_by = "hand" if "CreditSettled" in row.event else None
                waiting = {"subscription": "regains", "credit": credit.credit, "settled_by": settled_by}
                connection.execute(insert(credit_events).values(row._asdict()))
                connection.execute(insert(unbooked_events).values(sequence=row.sequence, **waiting))
        book_lost_credits(dump, [], NO_LIMITS, SetClock())

        def balance() -> tuple[int, int]:
            with read_transaction(dump) as connection:
                [one] = compute_balances(read_entries(connection, "regains"))
            return one.granted, one.open

        assert balance() == (0, 0)
        book_conflicting(dump, dict(restored.conflicting())["regains"], "agreed", SetClock())
        assert balance() == (250_000, 0)


def test_rejected_terms_with_an_umlaut_are_read_alike_by_every_python() -> None:
    assert not acceptance_may_differ(encode_entry(0, '{"type":"TermsPublished","version":"Zürich"}'.encode()))
