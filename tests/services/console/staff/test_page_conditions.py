"""Each condition shows on the page that it links to."""

from __future__ import annotations

import re
from threading import Event

import pytest
from markupsafe import escape

from garant.client import STATUS, SUPPORT
from garant.client.conditions import ConditionCase
from garant.client.status.page import GET_PAGE
from garant.time import DAY, MINUTE, format_instant
from services.console.staff import conditions
from shared.clock import wall_clock
from shared.conditions.declarations import group_findings
from shared.conditions.wording import link_case
from tests.kit.databases import SetClock
from tests.kit.source_files import TEMPLATE_ROOTS
from tests.kit.waiting import eventually
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.console.kit.credits import grant_credit  # noqa: F401
from tests.shared.kit.conditions import DECLARED

KINDS = {kind.name: kind for _, kind in DECLARED}
CERTIFICATE = "target_certificate_expiring"
IN_OWN_WORDS = {
    name
    for root in TEMPLATE_ROOTS
    for template in root.rglob("*.html")
    for names in re.findall(r"set own_conditions = \[(.*)\]", template.read_text())
    for name in re.findall(r"\w+", names)
}


@pytest.fixture
def findings(monkeypatch):
    """The cases that the services report."""
    found = []
    monkeypatch.setattr(conditions, "collect_conditions", lambda **_: group_findings(KINDS, found))
    return found


@pytest.fixture
def clock():
    return SetClock(format_instant(wall_clock()))


@pytest.fixture
def console(address, installation, tmp_path, clock, monkeypatch):
    monkeypatch.setenv("GARANT_KAFKA_BOOTSTRAP", f"127.0.0.1:{installation['GARANT_BROKER_PORT']}")
    browser = new_console(tmp_path, clock)
    sign_in(browser)
    return browser


@pytest.fixture
def target(address):
    return eventually(lambda: STATUS.get("/targets"))[0]["target"]


def test_every_condition_shows_once_on_its_page(console, findings, target, request, grant_credit):  # noqa: F811
    STATUS.post("/locations", {"location": "linked", "monitor": "json"})
    request.addfinalizer(lambda: STATUS.delete("/locations/linked"))
    eventually(lambda: console.get("/locations/linked").status_code == 200)
    body = {"account": "demo", "subscription": "demo-app", "severity": "serious", "acknowledge": False}
    ticket = SUPPORT.post("/tickets", body)["ticket"]
    request.addfinalizer(lambda: SUPPORT.post(f"/tickets/{ticket}/withdraw", {}))
    credit = grant_credit()["credit"]
    subjects = {"targets": target, "locations": "linked", "tickets": ticket, "credits": credit}
    times = {
        "starts_at": format_instant(wall_clock() + 90 * DAY),
        "ends_at": format_instant(wall_clock() + 91 * DAY),
    }
    plan = {"title": {"en": "Linked"}, "text": {"en": "Linked."}, "notify_subscribers": False, **times}
    plan["components"] = [STATUS.call(GET_PAGE).components[0].component]
    subjects["status-page"] = STATUS.post("/maintenance", plan)["maintenance"]
    STATUS.delete(f"/maintenance/{subjects['status-page']}?notify_subscribers=false")
    for name, kind in KINDS.items():
        subject = (
            "demo-app" if "/subscriptions/" in kind.page else subjects.get(kind.page.split("/")[1], "demo")
        )
        findings.append((name, ConditionCase(subject=subject, value=90, detail=f"<{name}>")))
    console.app.state.console.conditions.forget()
    links = {link_case(KINDS[name], case) for name, case in findings}
    pages = {link: console.get(link) for link in links}

    assert KINDS.keys() >= IN_OWN_WORDS
    for name, case in findings:
        page = pages[link_case(KINDS[name], case)]
        assert page.status_code == (303 if name == "restore_unreviewed" else 200), name
        is_described = KINDS[name].is_listed or name in IN_OWN_WORDS
        assert page.text.count(escape(case.detail)) == (0 if is_described else 1), name


def test_a_page_shows_only_its_own_cases_and_none_that_is_pending(console, findings, target):
    findings += [(CERTIFICATE, ConditionCase(subject=name)) for name in (*"012345", target)]
    findings.append(("no_probe_results", ConditionCase(is_pending=True)))
    page = console.get(f"/targets/{target}?from=email").text
    assert re.findall('id="condition-(.*?)"', page) == [f"{CERTIFICATE}-{target}"]
    assert f"The certificate of the target {target} is valid only until" in page
    assert 'id="condition-' not in console.get("/targets").text
    console.cookies.clear()
    assert CERTIFICATE not in console.get(f"/targets/{target}", follow_redirects=True).text


def test_services_are_asked_again_after_a_while_and_after_a_form(console, findings, clock):
    console.get("/targets")
    findings.append(("no_probe_results", ConditionCase()))
    assert "no_probe_results" not in console.get("/targets").text
    clock.now += MINUTE
    page = console.get("/targets").text
    assert "no_probe_results" in page
    findings.clear()
    console.post("/tickets/organizations", data={"form": form_token(page)})
    assert "no_probe_results" not in console.get("/targets").text


@pytest.mark.real_timeouts
def test_a_page_does_not_wait_for_a_service_that_hangs_but_reloads(console, monkeypatch):
    answers = Event()

    def collect(known):
        answers.wait(120)
        return group_findings(KINDS, [("no_probe_results", ConditionCase())])

    monkeypatch.setattr(conditions, "collect_conditions", collect)
    linked, other = console.get("/targets").text, console.get("/people").text
    answers.set()
    assert "data-waiting" in linked
    assert "data-waiting" not in other
    eventually(lambda: "no_probe_results" in console.get("/targets").text)
    assert "data-waiting" not in console.get("/targets").text


@pytest.mark.parametrize(("button", "saved"), [("off", "off"), ("on", "")])
def test_today_asks_about_emails_during_an_outage_with_a_button_for_each_answer(
    console, findings, request, button, saved
):
    request.addfinalizer(lambda: SUPPORT.request("PATCH", "/profile", {"outage_severity": ""}))
    SUPPORT.request("PATCH", "/profile", {"outage_severity": "" if saved else "off"})
    findings.append(("outage_severity_unchosen", ConditionCase()))
    assert "/today/outage-severity" not in console.get("/today").text
    sign_in(console, "ida")
    page = console.get("/today").text
    assert f'name="{button}"' in page.partition('action="/today/outage-severity"')[2].partition("</form>")[0]
    console.post("/today/outage-severity", data={"form": form_token(page), button: "1"})
    assert SUPPORT.get("/profile")["outage_severity"] == saved
