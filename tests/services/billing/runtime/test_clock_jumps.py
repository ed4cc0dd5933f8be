"""By a clock that has jumped days ahead billing sends nothing out, until a person says that it is right."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from garant.time import DAY, HOUR, parse_instant
from services.billing.restore.invoices import confirm_restore
from services.billing.runtime.clock_jumps import check_clock
from services.billing.tables import credit_transfers
from shared.database import write_transaction
from shared.settings import KafkaSettings
from tests.kit.waiting import until
from tests.services.billing.kit.basics import Billing, credit
from tests.services.billing.kit.rounds import jump_s, let_rounds_pass
from tests.services.billing.kit.service import run_service, wait_for
from tests.services.status.kit.basics import rows


def trusts(billing: Billing, passed_ms: int = 0, max_hours: int = 24) -> bool:
    billing.clock.now += passed_ms
    return check_clock(billing.engine, billing.clock, max_hours)


def test_a_jump_of_a_day_is_doubted_until_the_clock_is_corrected(billing: Billing) -> None:
    assert all(trusts(billing, 23 * HOUR) for _ in range(5))
    assert not trusts(billing, DAY)
    assert not trusts(billing, HOUR)
    assert jump_s() == 25 * 3_600
    assert trusts(billing, -DAY)
    assert jump_s() == 0


def test_a_clock_that_was_behind_and_is_corrected_has_not_jumped(billing: Billing) -> None:
    assert trusts(billing)
    assert trusts(billing, -900 * DAY)
    assert trusts(billing, 900 * DAY)


def test_any_time_is_trusted_after_a_restore_or_without_a_limit(billing: Billing) -> None:
    assert trusts(billing)
    assert trusts(billing, 9 * DAY, max_hours=0)
    with write_transaction(billing.engine) as connection:
        confirm_restore(connection, None)
    assert trusts(billing, 9 * DAY)
    assert not trusts(billing, 9 * DAY)


@pytest.mark.slow
async def test_no_invoice_is_issued_after_a_jump_until_a_person_confirms_the_clock(
    billing: Billing, topics: KafkaSettings, tmp_path: Path
) -> None:
    billing.start(starts_on="2026-02-01")
    billing.add_addresses()
    url, clock = billing.engine.url.render_as_string(hide_password=False), billing.clock
    assert trusts(billing)
    async with run_service(topics, url, tmp_path, clock, issue_every_s=0.05) as service:
        await wait_for(service.is_ready)
        with pytest.raises(AssertionError, match="not paused"):
            await service.request("POST", "/invoice-hold/release", {"last_number": ""})
        clock.now = parse_instant("2026-02-05T12:00:00.000Z")
        await let_rounds_pass()
        assert await service.request("GET", "/invoices") == []
    async with run_service(topics, url, tmp_path, clock, issue_every_s=0.05) as service:
        await wait_for(service.is_ready)
        await let_rounds_pass()
        assert await service.request("GET", "/invoices") == []
        await service.request("POST", "/invoice-hold/release", {"last_number": ""})
        await wait_for(lambda: service.request("GET", "/invoices"))
        await until(lambda: not jump_s())


@pytest.mark.slow
async def test_no_credit_is_transferred_after_a_jump_until_a_person_confirms_the_clock(
    billing: Billing, topics: KafkaSettings, tmp_path: Path
) -> None:
    billing.start()
    billing.book(credit("33.27"))
    assert trusts(billing)
    billing.clock.now += 3 * DAY
    url = billing.engine.url.render_as_string(hide_password=False)
    settings = {"issue_every_s": 0.05, "invoiced_by": "api"}
    async with run_service(topics, url, tmp_path, billing.clock, **settings) as service:
        await wait_for(service.is_ready)
        await let_rounds_pass()
        assert not rows(billing.engine, credit_transfers)
        await service.request("POST", "/invoice-hold/release", {"last_number": ""})
        await wait_for(lambda: asyncio.to_thread(rows, billing.engine, credit_transfers))
