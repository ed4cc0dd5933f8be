"""Staff choose reference hosts in the API, the command and the console. No agent runs in these tests."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from garant.events import LocationConfigured
from garant.time import Instant
from services.probe.checks.check_result import SlotResults
from services.probe.results.publisher import Publisher
from services.status.page.history.projection import ProjectionState
from services.status.registry.targets.reference_hosts import needs_reference_hosts
from shared.clock import wall_clock
from shared.targets.reference_hosts import SUGGESTED_HOSTS
from tests.cli.kit.commands import garant, garant_json, refusal, run
from tests.kit.waiting import eventually
from tests.services.console.kit.console import new_console, sign_in
from tests.services.status.kit.basics import clock
from tests.services.status.kit.service import TOKEN
from tests.services.status.kit.targets import SHOP, ask, fields_of, page

__all__ = ["page"]
PAGE = "/targets/agents/reference-hosts"
TYPOS = (
    "a.test",
    "a.test:53;b.test:53",
    "a.test:99999",
    "a.test:",
    "udp://a.test:53",
    "a@b.test:53",
    "tcp://a.test",
)


@pytest.fixture
def saved(page, monkeypatch):
    """Points commands and the console at the service, and gives a function that reads its answer."""
    monkeypatch.setenv("GARANT_STATUS_URL", f"http://127.0.0.1:{page.api_port}")
    monkeypatch.setenv("GARANT_STATUS_TOKEN", TOKEN)
    return lambda: garant_json("target reference-hosts")


def test_the_api_keeps_the_first_answer_and_refuses_a_target(page, saved):
    def put(*hosts, **more):
        return ask(page, "PUT", "/reference-hosts", {"hosts": hosts, **more}).status_code

    def is_on_today():
        return ask(page, "GET", "/measuring-problems").json()["needs_reference_hosts"]

    assert (saved()["hosts"], saved()["is_needed"], is_on_today()) == (None, True, True)
    for wrong in ("a.test", "a.test:0", "https://a.test:443", "a.test:53/x", ""):
        assert put(wrong) == 422
    assert put(*(f"a.test:{port}" for port in range(1, 12))) == 422
    assert [put("Shop.example.ch.:53", "[2001:db8::1]:53", version="") for _ in range(2)] == [200, 200]
    assert put("b.test:53", version="") == put(version="none") == 409
    assert ask(page, "POST", "/targets", SHOP).status_code == 201
    assert saved()["ignored"] == ["shop.example.ch.:53"]
    assert put("shop.example.ch:22") == 422
    assert put(version=saved()["version"]) == 200
    page.stop()
    page.start()
    page.wait_until_ready()
    assert (saved()["hosts"], saved()["is_needed"], is_on_today()) == ([], False, False)


def test_nobody_is_asked_while_every_agent_has_its_own(topics, saved):
    async def report(location, has_own):
        publisher = Publisher(topics, location)
        publisher.has_own_references = has_own
        await publisher.send_events([(location, SlotResults(Instant(wall_clock()), ()))])
        await publisher.stop()

    asyncio.run(report("zurich", True))
    eventually(lambda: not saved()["is_needed"])
    asyncio.run(report("paris", False))
    eventually(lambda: saved()["is_needed"])


@pytest.mark.parametrize(("monitor", "is_needed"), [(None, True), ("json", False)])
def test_an_agent_over_https_needs_reference_hosts_but_a_monitor_does_not(monitor, is_needed):
    added = {"riga": LocationConfigured("riga", "0", Instant(0), "anna", monitor)}
    state = ProjectionState(locations=added, former_locations={"rome": 0})
    results = SimpleNamespace(has_own_references={"zurich": True, "riga": False, "rome": False})
    assert needs_reference_hosts(SimpleNamespace(state=state), results) == is_needed


def test_the_command_asks_only_at_a_terminal_and_until_it_has_an_answer(saved, monkeypatch):
    def add(name, *options, typed=None):
        result = run(f"target add {name} {name}.test --location zurich", *options, typed=typed)
        assert result.exit_code == 0, result.output
        return result.stderr

    assert add("a").count("garant target reference-hosts") == 1
    monkeypatch.setattr("cli.commands.target.is_interactive", lambda: True)
    assert SUGGESTED_HOSTS in add("b", typed="\n")
    assert "not chosen yet" in garant("target reference-hosts")
    monkeypatch.setattr("shared.targets.reference_hosts.SUGGESTED_HOSTS", "one.test:53 two.test:53")
    add("c", typed="yes\n")
    assert add("d") == add("e", "--reference-hosts", "one.test:53,two.test:53") == ""
    assert "already chosen" in add("f", "--reference-hosts", "none")
    assert saved()["hosts"] == ["one.test:53", "two.test:53"]
    assert "one of your targets" in refusal("target reference-hosts a.test:53")
    for typo in TYPOS:
        assert "with a port" in refusal(f"target reference-hosts {typo}")
    assert "none" in garant("target reference-hosts none")
    assert add("g") == ""


def test_the_form_saves_only_what_a_person_confirms_and_undoes_no_answer(page, saved, tmp_path):
    browser = new_console(tmp_path, clock())
    sign_in(browser, "olga")

    def add(form, name, **more):
        typed = {"name": name, "host": f"{name}.test", "from-zurich": "on"}
        return browser.post("/targets/new", data=form | typed | {"key": name} | more).text

    def count_targets():
        return len(ask(page, "GET", "/targets").json())

    form = fields_of(browser.get("/targets/new").text)
    assert (form["references"], form["reference_hosts"]) == ("", SUGGESTED_HOSTS)
    add(form, "a")
    form |= {"references": "use", "reference_hosts": "one.test:53"}
    assert fields_of(add(form, "b", then="try"))["references"] == "use"
    for typo in TYPOS:
        assert "with its port" in add(form, "b", reference_hosts=typo)
        assert (
            "with its port"
            in browser.post(PAGE, data=form | {"sent": "references", "reference_hosts": typo}).text
        )
    assert "among your targets" in add(form, "b", reference_hosts="a.test:53")
    assert (saved()["hosts"], count_targets()) == (None, 1)
    add(form, "b")
    refused = add(form, "c", references="none")
    assert "in the meantime (one.test:53)" in refused
    assert "references" not in fields_of(refused)
    add(fields_of(refused), "c")
    assert (saved()["hosts"], count_targets()) == (["one.test:53"], 3)

    def read_page(text):
        return fields_of(text.replace('id="references"', 'id="target"'))

    form = read_page(browser.get(PAGE).text) | {"references": "none"}
    garant("target reference-hosts two.test:53")
    refused = browser.post(PAGE, data=form).text
    assert "in the meantime (two.test:53)" in refused
    browser.post(PAGE, data=read_page(refused))
    assert saved()["hosts"] == []
    browser.post(
        PAGE, data=read_page(browser.get(PAGE).text) | {"references": "use", "reference_hosts": "x.test:1"}
    )
    assert saved()["hosts"] == ["x.test:1"]
