"""Edited and withdrawn texts leave the running page, also while Kafka is away."""

from __future__ import annotations

import pytest
from sqlalchemy import create_engine

from cli.local.ports import free_port
from services.status.page.incidents.store import set_withdrawal
from shared.database import wall_clock
from shared.settings import KafkaSettings
from tests.kit.waiting import eventually
from tests.services.status.kit.pages import search
from tests.services.status.kit.service import Start, report, start  # noqa: F401 - a fixture


@pytest.mark.slow
@pytest.mark.parametrize("has_snapshot", [True, False])
def test_an_incident_that_is_withdrawn_while_the_service_is_down_goes_without_kafka(
    topics: KafkaSettings,
    start: Start,  # noqa: F811
    has_snapshot: bool,
) -> None:
    page = start()
    report(topics, "down")
    eventually(lambda: page.shows("major_outage"))
    incident = page.open_incident("Nordlicht is slow")
    id = incident.split("/")[-2]
    post_mortem = {"text": {"en": "# Why"}}
    preview = page.ask("POST", f"/previews/incidents/{id}/post-mortem?language=en", post_mortem)
    assert "<h3>Why</h3>" in preview.text
    assert page.ask("GET", f"/incidents/{id}").json()["post_mortem"] is None
    eventually(lambda: "Nordlicht" in page.get(incident).text)
    page.ask("PATCH", f"/incidents/{id}", {"title": {"en": "Mended"}})
    eventually(lambda: "Mended" in page.get(incident).text)

    assert page.process is not None
    page.process.terminate()
    page.process.wait(60)
    engine = create_engine(f"sqlite:///{page.home / 'status.db'}")
    with engine.begin() as connection:  # as another instance does it
        set_withdrawal(connection, id, wall_clock())
    engine.dispose()
    if not has_snapshot:
        (page.home / "status.snapshot").unlink()
    page.env["GARANT_KAFKA_BOOTSTRAP"] = f"127.0.0.1:{free_port()}"
    page.start()
    eventually(lambda: page.get(incident).status_code == 404)
    eventually(lambda: not [path for path in search(page.home, "Nordlicht") if "status.db" not in path])
    assert page.shows("major_outage") == has_snapshot
    assert page.ask("GET", "/serving").status_code == 200
