"""Work that waits or computes leaves threads for the tasks on which /live and alerts depend."""

import asyncio
from threading import Event

import httpx2 as httpx

from cli.local.ports import HOST, free_port
from garant.errors import Unavailable
from services.billing.statements import api as statements
from services.billing.tables import BILLING_DATABASE
from shared.service.service_runner import run_service
from shared.web.api import new_api
from tests.kit.waiting import until


async def test_all_tasks_get_a_thread_while_forty_statements_wait_for_figures(monkeypatch):
    api, requests, started, may_end = new_api("billing"), [], [], Event()

    async def gather_slowly(*_):
        await asyncio.to_thread(may_end.wait)
        raise Unavailable("status does not answer")

    async def count_requests(scope, receive, send):
        requests.append(scope)
        await api(scope, receive, send)

    def compute():
        started.append(True)
        may_end.wait()

    async def load():
        async with httpx.AsyncClient(base_url=f"http://{HOST}", transport=transport) as client:
            answers = asyncio.gather(*(client.get("/accounts/A-1/statements/2026-11") for _ in range(40)))
            try:
                await until(lambda: len(requests) == 40)
                tasks = asyncio.gather(*(asyncio.to_thread(compute) for _ in range(20)))
                await until(lambda: len(started) == 20)
            finally:
                may_end.set()
            await tasks
            assert {one.status_code for one in await answers} == {503}

    transport = httpx.ASGITransport(count_requests)
    monkeypatch.setattr(statements, "gather_statement", gather_slowly)
    api.include_router(statements.statement_routes(None, None, None, None))
    await run_service(BILLING_DATABASE, api, (HOST, free_port()), {"load": load()}, None)
