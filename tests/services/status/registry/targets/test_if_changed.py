"""`garant target add --if-changed` succeeds for the same settings, and never for other settings."""

import pytest

from cli.commands import target_comparison
from cli.commands.target_comparison import check_same_settings, find_existing
from garant.client.reading import read
from garant.client.status.targets import TargetDetailsResponse, TargetResponse
from garant.errors import OperatorError
from garant.events import CheckOutcome, ProbeResults
from garant.time import Instant
from shared.clock import wall_clock
from tests.cli.kit.commands import garant, refusal, run
from tests.kit.waiting import eventually
from tests.services.status.kit.service import TOKEN
from tests.services.status.kit.targets import LONG, OPTIONS, PEM, ask, on_topic, page, publish

__all__ = ["page"]
WEB, PING = {"check": "https:/", "required": True, "options": OPTIONS}, {"check": "icmp", "required": False}
BODY = {"name": "Shop", "host": "shop.example", "locations": ["a", "b"], "checks": [WEB, PING]}
STORED = BODY | {"target": "shop", "source": "console", "interval_s": 10, "confirm_down": 2, "confirm_up": 2}


def compare(changes, stored=STORED):
    check_same_settings(read(TargetDetailsResponse, stored), BODY | changes)


def test_order_spelling_and_explicit_defaults_are_no_difference():
    checks = [PING, {"check": "https:443/", "options": OPTIONS | {"contains": OPTIONS["contains"][::-1]}}]
    compare({"name": " Shop", "checks": checks, "locations": ("b", "a", "a"), "interval_s": 10, "query": ""})


@pytest.mark.parametrize(
    ("field", "value"),
    [
        *{"name": "shop", "target": "x", "host": "x", "locations": ["a"], "page_group": "x"}.items(),
        *{"query": "up", "interval_s": 30, "confirm_down": 3, "confirm_up": 3}.items(),
    ],
)
def test_each_setting_is_compared(field, value):
    with pytest.raises(OperatorError, match=rf"\* {field}: .* -> "):
        compare({field: value})


def test_each_check_and_each_option_is_compared():
    fewer = [{name: value for name, value in OPTIONS.items() if name != dropped} for dropped in OPTIONS]
    for checks in (
        [WEB],
        [WEB, PING | {"required": True}],
        *([WEB | {"options": rest}, PING] for rest in fewer),
    ):
        with pytest.raises(OperatorError, match=r"\* check "):
            compare({"checks": checks})
        with pytest.raises(OperatorError, match=r"\* check "):
            compare({}, STORED | {"checks": checks})


@pytest.mark.parametrize(("name", "reason"), [("Accept-Language", "differs"), ("Cookie", "like a secret")])
def test_the_value_of_a_header_is_never_printed(name, reason):
    options = OPTIONS | {"headers": [{"name": name, "value": "hush"}]}
    with pytest.raises(OperatorError, match=reason) as refused:
        compare({"checks": [WEB | {"options": options}, PING]})
    assert "hush" not in str(refused.value)


def test_a_target_from_the_agents_file_is_never_unchanged():
    with pytest.raises(OperatorError, match="file of the agents"):
        compare({}, STORED | {"source": "file"})


@pytest.mark.parametrize(
    ("name", "target_id", "expected"),
    [
        ("STORE", None, "shop"),
        ("Shop", None, "shop"),
        ("Shop", "second", None),
        ("Store", "second", "shop"),
        ("API", None, "a1"),
        ("API", "second", None),
        ("Gone", None, None),
    ],
)
def test_a_monitored_target_is_found_by_name_or_id(name, target_id, expected):
    rows = [("shop", "Store", "console"), ("a1", "API", "file"), ("gone", "Gone", None)]
    targets = [
        read(TargetResponse, dict(zip(("target", "name", "source"), row, strict=True))) for row in rows
    ]
    found = find_existing(lambda _: targets, name, target_id)
    assert (found and found.target) == expected


def test_a_pipeline_repeats_its_commands(page, topics, monkeypatch, tmp_path):
    def report_from(location):
        outcomes = (CheckOutcome("other", "icmp", "up", 1, None),)
        publish(topics, ProbeResults(location, Instant(wall_clock()), outcomes))
        eventually(lambda: location in ask(page, "GET", "/probing").text)

    monkeypatch.setenv("GARANT_STATUS_URL", f"http://127.0.0.1:{page.api_port}")
    monkeypatch.setenv("GARANT_STATUS_TOKEN", TOKEN)
    (tmp_path / "ca.pem").write_text(PEM)
    add = (
        f"target add Müller https://müller.example{LONG} --optional tcp:22 --timeout 2 --header Accept:x "
        f"--contains ok --ca-file {tmp_path}/ca.pem --if-changed"
    )
    report_from("zurich")
    unchanged = f"unchanged: mueller\n{garant(add)}"
    assert garant(add, "--try") == unchanged  # no agent runs, so a trial would fail
    with monkeypatch.context() as lagging:
        finders = iter((lambda *_: None, find_existing))
        lagging.setattr(target_comparison, "find_existing", lambda *given: next(finders)(*given))
        assert garant(add) == unchanged
    report_from("paris")
    repeated = run(add)
    assert (repeated.stdout, "not today's default" in repeated.stderr) == (unchanged, True)
    assert 'locations: ["zurich"] -> ["paris"]' in refusal(add, "--location=paris")
    assert "page_group" in refusal(add, "--not-public")
    assert "the name is taken" in refusal(add.removesuffix("--if-changed"))
    assert len(on_topic(topics)) == 1

    garant("target change mueller --name Meier --not-public")
    assert '* name: "Meier" -> "Müller"\n* page_group: none -> ' in refusal(add)
    ask(page, "DELETE", "/targets/mueller")
    assert garant(add).startswith("target: mueller\n")
