"""Everything that `garant up` runs, at once: what the README promises, as somebody sees it who tries it."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import httpx2 as httpx
import pytest

from cli.local.demo.settings import unfinished_flag
from cli.local.ports import HOST
from cli.local.run_state import read_run
from cli.local.up import _list_notes
from garant.client import BILLING, STATUS, SUPPORT
from garant.client.support.notifications import LIST_PENDING_NOTIFICATIONS
from garant.client.tokens import read_token
from garant.events import QuotaWarned, ResponseDue, ResponseMet
from garant.events.codec import decode_emitted_event
from shared.kafka.blocking_reader import read_topic
from shared.security.tokens import PORTAL_TOKEN
from shared.settings import KafkaSettings
from shared.topics import DEADLINES, QUOTA
from tests.deploy.cluster.portal_pod import ASK, CONFINED
from tests.kit.broker import new_prefix
from tests.kit.garant_up import GARANT, Garant, garant_in, new_environment, running
from tests.kit.waiting import eventually


@pytest.fixture(scope="module")
def garant(kafka: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Garant]:
    """`garant up` runs on the Kafka of the test run, and everything is ready."""
    environment = new_environment(tmp_path_factory.mktemp("up") / "home")
    environment |= {"GARANT_KAFKA_BOOTSTRAP": kafka, "GARANT_KAFKA_PREFIX": new_prefix()}
    with pytest.MonkeyPatch.context() as patch:
        for name, value in environment.items():
            patch.setenv(name, value)
        assert "garant up" in garant_in(environment)("demo", "break", status=1)
        with running(environment) as run:
            yield run


def replayed_events(garant: Garant) -> set[str]:
    """What `garant replay` prints, without its report on standard error."""
    return {line for line in garant("replay", "--kafka").splitlines() if line.startswith("{")}


def test_a_second_up_is_refused_and_ps_shows_what_runs(garant: Garant) -> None:
    run = read_run(Path(os.environ["GARANT_HOME"]))
    assert run is not None
    assert f"(pid {run.pid})" in garant("up", status=1)

    def all_are_ready() -> bool:
        shown = subprocess.run([GARANT, "ps"], capture_output=True, text=True).stdout
        names = ("mail", "demo", "sla", "billing", "support", "status", "portal", "probe")
        return all(re.search(rf"{name} +\d+ +ready", shown) for name in names)

    eventually(all_are_ready)
    eventually(lambda: re.search(r"demo-app .* up ", garant("target", "list")))


def test_the_demonstration_says_what_its_terms_are_and_its_kafka_cannot_become_empty(
    garant: Garant, tmp_path: Path
) -> None:
    home = Path(os.environ["GARANT_HOME"])
    assert "has the demonstration's terms" in home.with_name("home.output").read_text()
    with httpx.Client(base_url=f"http://{HOST}:{os.environ['GARANT_CONSOLE_PORT']}", trust_env=False) as http:
        http.post("/sign-in", data={"person": "anna"}, headers={"Sec-Fetch-Site": "same-origin"})
        eventually(lambda: "has the demo terms" in http.get("/today", timeout=60).text)
        assert "Finish setting up" not in http.get("/today", timeout=60).text
    assert "GARANT_KAFKA_PREFIX" in garant_in({"GARANT_HOME": str(tmp_path)})("up", "--empty", status=1)


def test_the_portal_answers_and_its_token_opens_none_of_staff_s_routes(garant: Garant) -> None:
    home = Path(os.environ["GARANT_HOME"])
    address = f"http://{HOST}:{os.environ['GARANT_PORTAL_PORT']}/"
    assert address in home.with_name("home.output").read_text()
    assert "<form" in httpx.get(f"{address}sign-in", trust_env=False, timeout=60).text
    as_in_its_pod = {f"GARANT_{one.name.upper()}_URL": one.url for one in (BILLING, SUPPORT, STATUS)}
    as_in_its_pod["GARANT_PORTAL_TOKEN"] = read_token(PORTAL_TOKEN, home)
    assert json.loads(subprocess.check_output([sys.executable, "-c", ASK], env=as_in_its_pod)) == CONFINED


def test_whoever_runs_a_command_in_another_folder_is_told_so(garant: Garant, tmp_path: Path) -> None:
    told = garant_in({"GARANT_HOME": str(tmp_path)})("demo", "break", status=1)
    assert f"not running in {tmp_path}" in told
    assert "go to the folder in which you started it" in told


def test_an_outage_becomes_a_credit_on_the_next_invoice(garant: Garant) -> None:
    broken = garant("demo", "break")
    with pytest.raises(httpx.ConnectError):
        httpx.get(f"http://{HOST}:{os.environ['GARANT_DEMO_HTTP_PORT']}/", trust_env=False, timeout=60)
    (since,) = re.findall(r"demo-app has been down since (\S+)", broken)
    assert "demo-app has been up since" in garant("demo", "mend")
    assert httpx.get(
        f"http://{HOST}:{os.environ['GARANT_DEMO_HTTP_PORT']}/", trust_env=False, timeout=60
    ).is_success
    eventually(lambda: f"demo-app/outage/{since}" in garant("invoice", "next", "demo-app"))


def test_an_email_is_acknowledged_answered_worked_on_and_warned_of(garant: Garant) -> None:
    answer = garant("demo", "write", "[serious] The export fails", "--text", "It stops at page 3.")
    ticket = re.findall(r"T-\d{6}", answer)[0]
    assert "Serious degradation" in answer
    assert ticket in garant("ticket", "worklist")
    garant("ticket", "respond", ticket, "--text", "We are looking into it.")
    garant("ticket", "classify", ticket, "account")
    garant("ticket", "log", ticket, "170")

    eventually(lambda: "We are looking into it." in garant("demo", "inbox"))
    # The warning waits a quarter of an hour for corrections.
    eventually(lambda: [one.kind for one in SUPPORT.call(LIST_PENDING_NOTIFICATIONS)].count("quota") == 2)
    assert "% of your support hours" not in garant("demo", "inbox")
    assert garant("demo", "inbox", "new@customer.example") == "0 emails in new@customer.example\n"

    records = [record for topic in (DEADLINES, QUOTA) for record in read_topic(KafkaSettings(), topic)]
    # After a standstill the same may be published again.
    events = [decode_emitted_event(value) for value in dict.fromkeys(one.value or b"" for one in records)]
    (due,) = [event for event in events if isinstance(event, ResponseDue)]
    (met,) = [event for event in events if isinstance(event, ResponseMet)]
    assert (due.ticket, due.severity, met.ticket, met.due_at) == (ticket, "serious", ticket, due.due_at)
    assert [event.percent for event in events if isinstance(event, QuotaWarned)] == [75, 90]

    replayed = replayed_events(garant)
    garant("contact", "erase", "anna")
    assert replayed_events(garant) >= replayed
    assert "Anna" not in garant("ticket", "show", ticket)


def test_each_start_says_that_a_history_is_unfinished(tmp_path, monkeypatch):
    def is_noted() -> bool:
        return "incomplete" in "".join(_list_notes(tmp_path, is_empty=False, demo_terms=True, own_mail=True))

    monkeypatch.setenv("GARANT_HOME", str(tmp_path))
    assert not is_noted()
    unfinished_flag().touch()
    assert is_noted()
