"""The API, the command and the console can set what the agents' file can, and lose none of it."""

import re
from types import SimpleNamespace

import pytest
from fastapi import FastAPI

from cli.commands import target as commands
from cli.commands.target_options import FLAGS
from cli.outages.prometheus_history import list_targets
from garant.choices import LANGUAGES
from garant.client.reading import read
from garant.client.status.checks import OptionsResponse
from garant.client.status.targets import ResultResponse
from garant.events import CheckOptions
from garant.time import parse_instant
from services.console.screens.targets.check_options import READERS
from services.console.screens.targets.reasons import _REASONS
from services.console.screens.targets.screen import Finding, describe_result, grey_out_old
from services.probe.checks.icmp import Icmp
from services.probe.checks.tcp import Tcp
from services.probe.checks.web.config import Http
from services.probe.configuration.agents_file import Configuration, Target
from services.probe.configuration.configured_targets import read_target
from shared.locales.locale import Locale, read_translations
from shared.requests.status.checks import ProbeOptions
from shared.requests.status.targets import NewTarget
from shared.targets.check_options import COMMON_OPTIONS
from tests.cli.kit.commands import garant, refusal, serve_api
from tests.services.console.kit.console import new_console, sign_in
from tests.services.status.kit.basics import clock
from tests.services.status.kit.service import TOKEN
from tests.services.status.kit.targets import LONG, OPTIONS, PEM, SHOP, ask, fields_of, on_topic, page

__all__ = ["page"]
AS_IN_A_FILE = Target.model_validate(
    {
        **{"target": "shop", "name": "Shop", "host": "_a.example.", "locations": ["zurich"], "query": "ours"},
        **{"interval_s": 20, "confirm_down": 5, "confirm_up": 3},
        "checks": [
            {"kind": "tcp", "port": 22, "required": False, "timeout_s": 1},
            {"kind": "https", "path": LONG, **OPTIONS},
            {"kind": "http", "port": 8080, "path": "/b", "contains": "b"},
        ],
    }
)


@pytest.fixture
def probed(page, topics, monkeypatch):
    """Gives what an agent makes of the last event."""
    monkeypatch.setenv("GARANT_STATUS_URL", f"http://127.0.0.1:{page.api_port}")
    monkeypatch.setenv("GARANT_STATUS_TOKEN", TOKEN)
    return lambda: comparable(read_target(on_topic(topics)[-1]))


def comparable(target):
    return target.model_dump() | {"checks": {one.check: one.model_dump() for one in target.checks}}


def test_no_option_of_the_file_is_missing_elsewhere():
    in_the_name, only_on_the_agent = {"kind", "port", "path"}, {"ca_file"}
    options = set(Http.model_fields) - in_the_name - only_on_the_agent - {"required"}
    assert options == set(OPTIONS) == set(ProbeOptions.model_fields) == set(READERS) == set(FLAGS)
    assert list(OptionsResponse.model_fields) == list(ProbeOptions.model_fields)
    assert options == set(CheckOptions.__struct_fields__) - {"check", "path"}
    for kind in (Icmp, Tcp):
        assert set(kind.model_fields) - in_the_name == {"required", *COMMON_OPTIONS}
    assert set(Target.model_fields) == set(NewTarget.model_fields) - {"page_group"}
    assert set(Target.model_fields) == AS_IN_A_FILE.model_fields_set  # so the tests below set each
    assert set(Target.model_fields) <= {one.name for one in commands.add_target.params}


def test_the_command_sets_every_option_and_the_api_loses_none(page, probed, tmp_path):
    (tmp_path / "ca.pem").write_text(PEM)
    garant(
        "target add Shop _a.example. --id shop --location zurich --query ours --interval 20 --confirm-down 5 "
        f"--confirm-up 3 --check https:/{'ж' * 40} --optional tcp:22 --check-host müller.example "
        f"--status 200,401 --not-contains oops --no-follow-redirects --ca-file {tmp_path}/ca.pem "
        f"--certificate-days 0 --timeout 2.5 --check-query up --only https:{LONG}",
        *("--contains", "Grüezi <b>", "--contains", "ok", "--header", "Accept-Language: de, en;q=0.5"),
    )
    garant("target change shop --add-check http:8080/b --only http:8080/b --contains b --status 204")
    garant("target change shop --only tcp:22 --timeout 1")
    garant("target change shop --only http:8080/b --unset status")
    assert probed() == comparable(AS_IN_A_FILE)
    assert comparable(list_targets(Configuration(locations=("zurich",)), ["shop"])[0]) == probed()
    assert "not-contains 'oops'" in garant("target show shop")
    assert "agents' file" in refusal("target change shop --header", "X-Api-Key: hunter2")
    assert "for HTTP checks" in refusal("target change shop --only tcp:22 --contains a")
    assert "no check tcp:23" in refusal("target change shop --remove-check tcp:23")
    assert "at most 1.8 s" in refusal("target change shop --interval 2")

    shown = ask(page, "GET", "/targets/shop").json()
    older = {name: shown[name] for name in (*SHOP, "interval_s", "confirm_down", "confirm_up")}
    older["checks"] = [{"check": one["check"], "required": one["required"]} for one in shown["checks"]]
    assert ask(page, "PUT", "/targets/shop", older | {"name": "Store"}).status_code == 200
    assert probed() == comparable(AS_IN_A_FILE) | {"name": "Store"}

    def refused(*checks):
        answer = ask(page, "PUT", "/targets/shop", older | {"checks": checks})
        assert (answer.status_code, "hunter2" in answer.text) == (422, False)
        return answer.text

    def having(**options):
        return {"check": "https:/", "options": options}

    assert "would be lost" in refused({"check": "https:/moved"})
    assert "twice with different options" in refused(having(contains=["a"]), having(contains=["b"]))
    assert "for HTTP checks" in refused({"check": "icmp", "options": {"status": "200"}})
    assert "does not fit" in refused(having() | {"path": "/other"})
    assert "ca_file" in refused(having(ca_file="/etc/ca.pem"))
    for header in ({"name": "Cookie"}, {"env": "HOME"}, {"file": "/a"}, {"value": "hunter2\r\nB: c"}):
        assert "headers" in refused(having(headers=[{"name": "A", "value": "hunter2"} | header]))
    trial = {name: older[name] for name in ("name", "host", "locations")}
    assert ask(page, "POST", "/trials", trial | {"checks": [having(timeout_s=60)]}).status_code == 201
    assert probed()["checks"]["https:/"]["timeout_s"] == 60


@pytest.mark.parametrize(
    ("age_s", "shown"), [(140, ("12 ms", "up")), (141, ("no result since 09:00", "grey"))]
)
def test_the_last_result_of_a_dead_agent_does_not_look_current(age_s, shown):
    at, locale = (
        "2026-11-02T09:00:00Z",
        Locale("en", read_translations("services.console", "templates/targets", "en")),
    )
    request = SimpleNamespace(locale=locale, now=parse_instant(at) + age_s * 1_000, zone="UTC")
    found = grey_out_old(request, Finding("paris", "12 ms", "up", at), 10)
    assert (found.text, found.tone) == shown


@pytest.mark.parametrize("language", LANGUAGES)
def test_every_reason_has_words_and_advice(language):
    locale = Locale(language, read_translations("services.console", "templates/targets", language))

    def describe(outcome, **reason):
        result = {"location": "a", "at": "", "outcome": outcome, "rtt_ms": 12, "error": None}
        return describe_result(locale, read(ResultResponse, result | reason))

    others = (
        "status 502 after a redirect",
        "agent: stalled",
        "reset",
        "host unreachable",
        "network unreachable",
    )
    for reason in (*(f"{start}502" for start in _REASONS), *others):
        found = describe("down", error=reason)
        assert found.advice
        assert "{" not in found.text + found.advice
    warned = describe("up", warning="tls: old cipher suite")
    assert (warned.is_up, warned.tone) == (True, "warn")
    assert warned.text == f"{describe('up').text}, {locale.text('reason_old_tls')}"
    assert describe("unknown", error="bot challenge: aws").advice.endswith(locale.text("counts_unknown"))
    assert describe("down", error="of a later agent").text == "of a later agent"


def test_the_console_sets_every_option_and_an_edit_loses_none(probed, tmp_path):
    browser = new_console(tmp_path, clock())
    sign_in(browser, "olga")
    typed = {
        **{"target": "shop", "name": "Shop", "host": "_a.example.", "query": "ours", "interval_s": "20 s"},
        **{"confirm_down": "5", "confirm_up": "3", "page": "/" + "ж" * 40, "ports": "22"},
        **{f"web-{name}": str(value) for name, value in OPTIONS.items()},
        **{"web-contains": "Grüezi <b>\r\n\r\nok ", "web-not_contains": "oops", "web-timeout_s": "2,5"},
        **{"web-headers": "Accept-Language: de, en;q=0.5", "web-follow_redirects": "no"},
        **{"web-host": "Müller.example", "tcp-required": "no", "tcp-timeout_s": "1"},
        **{"web2-web": "http", "web2-page": ":8080/b", "web2-contains": "b"},
    }
    empty = fields_of(browser.get("/targets/new").text)
    assert typed.keys() <= empty.keys()
    typed = empty | typed | {"from-zurich": "on"}
    for wrong, message in [
        ({"web-headers": "Authorization: Bearer abc"}, "configuration file"),
        ({"web-headers": "Connection: close"}, "The agent sets Connection"),
        ({"web2-headers": "A: b\r\nno header"}, "line 2"),
        ({"web-not_contains": "ok"}, "could never pass"),
        ({"web-ca_pem": "/etc/ca.pem"}, "BEGIN CERTIFICATE line"),
        ({"tcp-timeout_s": "19"}, "at most 18 seconds"),
        ({"web2-web": "https", "web2-page": LONG}, "already checked"),
        ({"web2-page": ""}, "Enter a path"),
        ({"confirm_up": "0"}, "1 to 100"),
    ]:
        text = browser.post("/targets/new", data=typed | wrong).text
        assert message in "".join(re.findall('<p class="error".*', text))
        assert text.count("data-wrong open") == 2  # its fold, and that around it
    tried = browser.post("/targets/new", data=typed | {"then": "try"})
    assert probed()["checks"] == comparable(AS_IN_A_FILE)["checks"]
    browser.post("/targets/new", data=fields_of(tried.text) | {"from-zurich": "on"})
    assert probed() == comparable(AS_IN_A_FILE)
    billing = FastAPI()
    billing.add_api_route("/dependents", lambda: [])
    with serve_api(billing, "billing"):
        assert "Grüezi &lt;b&gt;" in browser.get("/targets/shop").text

    shown = fields_of(browser.get("/targets/shop/change").text)
    before_options = ("form", "sent", "host", "web", "page", "ports", "interval", "group", "from-zurich")
    for name, sent in (("Store", shown), ("Mall", {one: shown[one] for one in before_options})):
        browser.post("/targets/shop/change", data=sent | {"name": name, "key": name})
        assert probed() == comparable(AS_IN_A_FILE) | {"name": name}
    changes = {"page": "/a", "web-contains": "", "web2-web": "", "query": "", "ports": "2222", "key": "last"}
    browser.post("/targets/shop/change", data=shown | changes)
    changed = probed()
    assert (list(changed["checks"]), changed["query"]) == (["tcp:2222", "https:/a"], None)
    assert [changed["checks"]["tcp:2222"][name] for name in ("required", "timeout_s")] == [False, 1]
    assert [changed["checks"]["https:/a"][name] for name in ("contains", "status")] == [(), "200,401"]
