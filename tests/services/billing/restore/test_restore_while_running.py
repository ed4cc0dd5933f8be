"""Billing's database is restored under a service that keeps running."""

from __future__ import annotations

import asyncio
import subprocess
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, closing, suppress
from pathlib import Path
from typing import Any

import pytest
from sqlalchemy.exc import DBAPIError, ProgrammingError

from services.billing.app import serve
from services.billing.restore.history import list_restores
from services.billing.tables import BILLING_DATABASE, CREDIT_OUTBOX, EVENT_OUTBOX
from shared.database import DatabaseUnusable, open_engine, wall_clock
from shared.database.outbox_check import DatabaseBehind
from shared.settings import KafkaSettings
from shared.topics import CREDITS
from tests.cli.kit.archives import publish as publish_outboxes
from tests.kit.chosen_terms import keep_terms_in_billing
from tests.kit.postgres_server import PostgresServer, find_programs
from tests.kit.waiting import WITHIN_S
from tests.services.billing.kit.basics import CREDIT, Billing, billing_database, credit
from tests.services.billing.kit.restores import PAYOUT
from tests.services.billing.kit.service import Service, make_settings, publish, wait_for

pytestmark = [pytest.mark.needs("initdb"), pytest.mark.slow]

INVOICE = {"through": "2025-01-01", "subscription": "S-1"}


class RestartableBilling(Billing):
    """A subscription with a credit of 20.00, and an instance of billing that can be started on it."""

    def __init__(self, url: str, kafka: KafkaSettings, home: Path) -> None:
        super().__init__(open_engine(url, BILLING_DATABASE), wall_clock)  # type: ignore[arg-type]
        self.url, self.kafka, self.home = url, kafka, home
        keep_terms_in_billing(url)
        self.start(starts_on="2025-01-01")
        self.add_addresses()
        publish(kafka, CREDITS, [credit("20.00")])

    @asynccontextmanager
    async def running(self, **settings: Any) -> AsyncIterator[Service]:
        chosen = make_settings(self.url, issue_invoices=False, **settings)
        self.task, service = asyncio.create_task(serve(chosen, self.kafka, self.home)), Service(chosen.port)
        try:
            await wait_for(service.is_ready)
            await wait_for(service.granted)
            yield service
        finally:
            if self.task.cancel():
                with suppress(asyncio.CancelledError):
                    await self.task

    async def exit_error(self) -> BaseException | None:
        """Waits for the service to exit. A ProgrammingError means that a query met a missing table."""
        await asyncio.wait({self.task}, timeout=WITHIN_S)
        return self.task.exception()

    def dump(self) -> None:
        self._run("pg_dump", "--format=custom", "--file", str(self.home / "dump"))

    def load_dump(self) -> None:
        """Blocks the event loop, so that the service starts no work while tables are missing."""
        self._run("pg_restore", "--clean", str(self.home / "dump"))

    def _run(self, program: str, *arguments: str) -> None:
        command = [str(find_programs() / program), "--dbname", self.url.replace("+psycopg", ""), *arguments]
        subprocess.run(command, check=True, timeout=WITHIN_S)


@pytest.fixture
def it(topics: KafkaSettings, tmp_path: Path) -> Iterator[RestartableBilling]:
    with billing_database("postgresql", tmp_path) as engine:
        it = RestartableBilling(engine.url.render_as_string(hide_password=False), topics, tmp_path)
        yield it
        it.engine.dispose()


@pytest.fixture
def server() -> Iterator[PostgresServer]:
    with closing(PostgresServer()) as server:
        yield server


@pytest.fixture
def without_marks(monkeypatch: pytest.MonkeyPatch) -> None:
    """Kafka gets no row counts, as in the second after an invoice, or while it is unreachable."""
    monkeypatch.setattr("shared.restore.watch.RestoreWatch._read_new_marks", lambda *_: {})


async def is_published(it: RestartableBilling) -> bool:
    return all(it.read(one.count_unsent)[0] == 0 for one in (EVENT_OUTBOX, CREDIT_OUTBOX))


@pytest.mark.usefixtures("without_marks")
@pytest.mark.parametrize("payer", ["this instance", "another instance"])
async def test_a_credit_is_not_paid_again(it: RestartableBilling, payer: str) -> None:
    async with it.running() as service:
        await wait_for(lambda: is_published(it))
        it.dump()
        if payer == "this instance":
            await service.request("POST", "/subscriptions/S-1/settlements", PAYOUT | {"settlement": "PAY-1"})
            await wait_for(lambda: is_published(it))
        else:  # the event loop is blocked, so the running instance sees none of it
            it.settle(CREDIT, "20.00")
            with ThreadPoolExecutor() as threads:
                threads.submit(publish_outboxes, it.kafka, it.engine, CREDIT_OUTBOX).result()
        it.load_dump()
        with pytest.raises((AssertionError, OSError)):  # refused, or a background task has noticed first
            await service.request("POST", "/subscriptions/S-1/settlements", PAYOUT)
        assert isinstance(await it.exit_error(), DatabaseBehind | ProgrammingError)
    assert it.open_amounts() == {CREDIT: "20.00"}

    async with it.running() as service:
        with pytest.raises(AssertionError, match=r"0\.00 is open"):
            await service.request("POST", "/subscriptions/S-1/settlements", PAYOUT)
        assert await service.request("GET", "/invoice-hold") is not None


@pytest.mark.usefixtures("without_marks")
async def test_a_credit_that_was_paid_since_the_dump_is_not_transferred(
    it: RestartableBilling, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = it.home / "credits.csv"
    monkeypatch.setenv("GARANT_BILLING_CSV_FILE", str(file))
    settings = {"invoiced_by": "csv", "issue_every_s": 0.1, "quiet_minutes": 0}

    async def is_transferred() -> bool:
        return file.exists() and CREDIT in file.read_text()

    async def is_settled() -> bool:
        return it.open_amounts() == {CREDIT: "0.00"} and await is_published(it)

    async with it.running(invoiced_by="api"):
        await wait_for(lambda: is_published(it))
        it.dump()
    async with it.running(**settings) as service:
        await wait_for(is_transferred)
        await service.request("POST", "/subscriptions/S-1/settlements", PAYOUT)
        await wait_for(is_settled)
        it.load_dump()
        file.unlink(missing_ok=True)  # bookkeeping has imported it
        assert isinstance(await it.exit_error(), DatabaseBehind | ProgrammingError)
    assert not await is_transferred()
    async with it.running(**settings):
        assert await is_settled()


@pytest.mark.usefixtures("without_marks")
@pytest.mark.parametrize("is_lossless", [False, True])
async def test_after_a_failover_invoicing_is_paused_only_if_an_invoice_is_lost(
    server: PostgresServer, topics: KafkaSettings, tmp_path: Path, is_lossless: bool
) -> None:
    """The invoice deducts no credit, so Kafka has no event of it. The service exits with its
    connections, and never sees the database that has lost it."""
    server.archive_wal()
    it = RestartableBilling(server.url, topics, tmp_path)
    async with it.running() as service:
        await service.request("POST", "/subscriptions/S-1/settlements", PAYOUT)
        await wait_for(lambda: is_published(it))
        server.take_base_backup()
        assert (await service.request("POST", "/invoices", INVOICE))["issued"]
        server.recover_to_latest() if is_lossless else server.recover_to_base_backup()
        assert isinstance(await it.exit_error(), DatabaseUnusable | DatabaseBehind | DBAPIError)

    async with it.running() as service:
        if is_lossless:
            assert (await service.request("POST", "/invoices", INVOICE))["issued"] == []
        else:
            with pytest.raises(AssertionError, match="garant invoice resume"):
                await service.request("POST", "/invoices", INVOICE)
    assert len(it.read(list_restores)) == (0 if is_lossless else 1)
    it.engine.dispose()
