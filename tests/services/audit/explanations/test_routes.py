"""A script asks the status service for an explanation."""

import json
import re
from concurrent.futures import ThreadPoolExecutor
from threading import Event, Semaphore

import pytest
from fastapi.testclient import TestClient
from msgspec.structs import replace

from garant.client import STATUS, RequestRefused
from garant.client.status.explanations import GET_EXPLANATION, ConfirmedChange
from garant.errors import OperatorError
from garant.events import DowntimeCorrected, DowntimeExcluded, MaintenanceAnnounced
from garant.time import HOUR, Instant, parse_instant
from services.audit.explanations import credit_explanations
from services.audit.explanations.credit_explanations import CreditExplanations
from services.audit.replay.replica import JournalReplica
from shared.web.api import new_api
from tests.cli.kit.commands import serve_api
from tests.kit.waiting import WITHIN_S
from tests.services.audit.kit.example_journal import (
    OUTAGE,
    UPTIME,
    explanation,
    journal,
    october_with_outages,
)
from tests.services.audit.kit.routes import add_explanation_routes
from tests.services.sla.kit.checkpoints import garant, record


def test_a_script_gets_what_the_command_prints(topics):
    record(topics, journal(october_with_outages()))
    with serve_api(add_explanation_routes(new_api("status")), "status"):
        for credit in (UPTIME, OUTAGE):
            while not (answer := STATUS.call(GET_EXPLANATION, credit)).is_done:
                pass
            printed = json.loads(garant("explain", credit, "--json")[1])
            # Without checkpoints the route starts from a snapshot, which knows how an outage's target went
            # on.
            differing = {name for name, value in answer["explanation"].items() if value != printed[name]}
            assert differing <= {"locations", "replay_notes", "target_periods"}
            assert [*answer["explanation"], "billing"] == list(printed)
            assert (answer.explanation.credit.credit, answer.explanation.replay_agrees) == (credit, True)
        with pytest.raises(RequestRefused, match="Did you mean") as refusal:
            STATUS.call(GET_EXPLANATION, "S-1/uptime/2020-01")
    assert refusal.value.status == 404


def test_an_explanation_is_not_kept_for_long_or_for_a_new_revision(monkeypatch):
    answers, now = iter(["before", "after", "revised"]), [100.0]
    monkeypatch.setattr(credit_explanations, "explain_progressively", lambda *_: [next(answers)])
    for module in ("services.audit.explanations.credit_explanations", "shared.runtime.background_tasks"):
        monkeypatch.setattr(f"{module}.monotonic", lambda: now[0])
    explanations = CreditExplanations(None, JournalReplica())
    for later, revision, found in ((0, 1, "before"), (15, 1, "before"), (1, 1, "after"), (0, 2, "revised")):
        now[0] += later
        assert explanations.explain(UPTIME, None, revision, None, True).found == found


def test_a_new_request_after_a_change_of_the_journal_gets_a_new_explanation(monkeypatch):
    answers, replica = iter(["before", "after"]), JournalReplica()
    monkeypatch.setattr(credit_explanations, "explain_progressively", lambda *_: [next(answers)])
    explanations = CreditExplanations(None, replica)
    assert explanations.explain(UPTIME, None, 1, None, True).found == "before"
    replica.apply(0, 0, journal(october_with_outages())[0].value)
    assert explanations.explain(UPTIME, None, 1, 1, True).found == "before"  # a poll ends with what it began
    assert explanations.explain(UPTIME, None, 1, None, True).found == "after"


def test_a_poll_learns_of_a_failure_that_it_missed_and_a_reload_tries_again(monkeypatch):
    tries = []

    def fail(*_):
        tries.append(1)
        raise OperatorError(f"try {len(tries)}")

    monkeypatch.setattr(credit_explanations, "explain_progressively", fail)
    explanations = CreditExplanations(None, JournalReplica())
    assert [explanations.explain(UPTIME, None, 1, 0, True).problem for _ in range(2)] == ["try 1", "try 1"]
    explanations.explain(UPTIME, None, 1, 0, False)
    assert explanations.explain(UPTIME, None, 1, 0, True).problem == "try 2"


def test_waiting_requests_leave_threads_for_the_other_routes(monkeypatch):
    may_end, arrived, explanations = Event(), Semaphore(0), CreditExplanations(None, JournalReplica())
    monkeypatch.setattr(credit_explanations, "explain_progressively", lambda *_: may_end.wait(WITHIN_S) * [])
    explain = explanations.explain
    explanations.explain = lambda *arguments: arrived.release() or explain(*arguments)
    api = add_explanation_routes(new_api("status"), explanations)
    api.get("/other")(lambda: "free")
    with TestClient(api) as http, ThreadPoolExecutor(50) as pool:
        waiting = [pool.submit(http.get, f"/explanations/{UPTIME}") for _ in range(50)]
        assert all(arrived.acquire(timeout=WITHIN_S) for _ in waiting)
        assert (http.get("/other").json(), any(one.done() for one in waiting)) == ("free", False)
        may_end.set()
        assert all(one.result().json()["is_done"] for one in waiting)


def test_the_portal_gets_no_author_internal_reason_or_probe_result(monkeypatch):
    at = "2026-10-13T00:00:00.000Z"
    start, end = (parse_instant(f"2026-10-{when}:00:00.000Z") for when in ("11T06", "13T00"))
    later = (
        DowntimeExcluded("secret-id", "shop", start, Instant(start + HOUR), "Flood", "secret-excluder", end),
        MaintenanceAnnounced("shop", "secret-work", start, Instant(start + HOUR), end),
        DowntimeCorrected("shop", start, end, "down", "secret-reason", "secret-corrector", end),
    )
    found = explanation([*october_with_outages()[:4], *((at, event) for event in later)])
    found = replace(found, replay_notes=("secret-note",), newer_python="secret-python")
    found = replace(found, evidence=(ConfirmedChange("shop", "down", start, end, (), (), "secret-probe"),))

    def explain(*_):
        yield found
        raise OperatorError("secret-problem")

    monkeypatch.setattr(credit_explanations, "explain_progressively", explain)
    monkeypatch.setenv("GARANT_PORTAL_TOKEN", token := "p" * 40)
    http = TestClient(add_explanation_routes(new_api("status")), headers={"Authorization": f"Bearer {token}"})
    own, staff = (http.get(f"{path}/explanations/{OUTAGE}").text for path in ("/portal/accounts/A-1", ""))
    hidden = r"secret-\w+|refused|tcp:443|probe\.results"
    assert (len(set(re.findall(hidden, staff))), re.findall(hidden, own)) == (12, [])
    assert GET_EXPLANATION.read(json.loads(own)).explanation.exclusions[0].cause == "Flood"
