"""A statement that was sent, and that later events outdate."""

import pytest
from fastapi.testclient import TestClient
from msgspec.structs import replace

from garant.terms import BUILT_IN, Termination
from services.billing.api import build_api
from services.billing.conditions import find_conditions
from services.billing.statements.emails import jobs
from tests.cli.kit.commands import TOKEN
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit.basics import RULES
from tests.services.billing.kit.customer_emails import Post
from tests.services.billing.kit.statement_services import statement_services
from tests.services.sla.kit.other_terms import publish
from tests.services.sla.kit.story import corrected

PATH = "/customer-emails/outdated-statements"
TERMS = replace(BUILT_IN, uptime=replace(BUILT_IN.uptime, termination=(Termination(2, 2),)))


class Desk(Post):
    """Statements are on, and two missed months in a row give the right to terminate."""

    def __init__(self, services):
        store_terms(services.billing.engine, TERMS, "t")
        services.story.record(publish(TERMS))
        super().__init__(services)
        self.switch(statements=True)
        self.api = build_api(self.billing.engine, RULES, TOKEN, self.billing.clock, list, list)
        self.http = TestClient(self.api, headers={"Authorization": f"Bearer {TOKEN}"})

    async def send_november(self):
        self.close_november()
        assert await self.send()

    def correct(self, state, until="09:00"):
        self.services.story.record(corrected("2026-11-25 00:00", f"2026-11-25 {until}", state))
        self.services.catch_up()

    async def outdated(self, *round):
        """The changes of each month after a round of billing's job, which must send nothing."""
        assert not await self.send(*round)
        return {
            row["month"]: {change["kind"]: (change["before"], change["after"]) for change in row["changes"]}
            for row in self.http.get(PATH).json()
        }

    def decide(self, action, **chosen):
        return len(self.http.post(f"{PATH}/{action}", json=chosen).json()["statements"])

    def is_told(self):
        return "statements_outdated" in dict(
            find_conditions(self.billing.engine, RULES, None, self.billing.clock)
        )


@pytest.fixture
def desk(billing, tmp_path_factory, monkeypatch):
    monkeypatch.setattr(jobs, "_LONGEST_REST_S", 0)
    with statement_services(billing, tmp_path_factory.mktemp("support")) as services:
        yield Desk(services)
