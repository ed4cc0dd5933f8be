"""A closed November, and its statement."""

import pytest

from tests.services.billing.kit.invoice_documents import text_of
from tests.services.billing.kit.statement_services import statement_services
from tests.services.sla.kit.story import started

STATEMENTS = "/accounts/A-1/statements"
NOVEMBER = f"{STATEMENTS}/2026-11"
OUTAGE = ("2026-11-20 08:00", "2026-11-20 13:00")


@pytest.fixture
def services(billing, tmp_path_factory):
    with statement_services(billing, tmp_path_factory.mktemp("support")) as services:
        services.subscribe(started())
        yield services


def close_november(services, *outages):
    services.story.observe("2026-11-01 00:00", "2026-12-01 00:00", *outages)
    services.pass_time("2026-12-01 07:00")


def read(http, path=NOVEMBER, language="en"):
    answer = http.get(f"{path}/pdf", params={"language": language} if language else {})
    assert answer.status_code == 200, answer.text
    return text_of(answer.content)
