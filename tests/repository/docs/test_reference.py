"""The reference pages have every event, topic and setting as the code has it, and their examples run."""

from __future__ import annotations

import json
import re
from hashlib import sha256
from typing import Any, get_args

import pytest

from cli.audit.checks.advice import WHAT_TO_DO
from cli.audit.replay import replay_lines
from cli.platform.check_home import settings_variables
from garant import events, terms
from garant.client.status.explanations import Explanation
from garant.events.codec import decode_configuration, decode_event, decode_location_event, encode
from services.probe.checks.check_result import _TARGET_FAULTS
from services.probe.checks.web.tls import _CERTIFICATE_REASONS
from shared.kafka.topic_admin import topic_config
from shared.locations.formats import FORMATS
from shared.topics import TOPICS, Spread
from tests.repository.kit.manual import ROOT, section

REFERENCE = ROOT / "docs" / "reference"
LOCATION_RECORDS = (
    events.LocationConfigured,
    events.ReferenceHostsConfigured,
    *get_args(events.LocationEvent),
)
RECORDS = (*get_args(events.Event), *get_args(events.EmittedEvent), *LOCATION_RECORDS)


@pytest.mark.parametrize("record", RECORDS, ids=lambda record: record.__name__)
def test_each_event_is_documented_with_its_fields_in_their_order(record: type[Any]) -> None:
    listed = re.findall(r"^Fields: (.*)", section(REFERENCE / "events.md", record.__name__), re.M)
    documented = re.findall(r"`(\w+)`", "".join(listed))
    assert documented == list(record.__struct_encode_fields__)


@pytest.mark.parametrize("record", LOCATION_RECORDS, ids=lambda record: record.__name__)
def test_the_examples_about_locations_are_what_garant_publishes(record: type[Any]) -> None:
    example = re.findall(r"```json\n(.*)\n", section(REFERENCE / "events.md", record.__name__))[0].encode()
    decode = decode_location_event if record in get_args(events.LocationEvent) else decode_configuration
    assert encode(decode(example)) == example


def test_the_built_in_terms_are_documented_as_they_are() -> None:
    block = re.search(r"```json\n(.*?)```", section(REFERENCE / "events.md", "Terms"), re.S)
    assert block
    line = {"type": "TermsPublished", "version": "v", "effective_on": "2026-01-01", "major": False}
    event = decode_event(json.dumps({**line, "terms": json.loads(block[1])}).encode())
    assert isinstance(event, events.TermsPublished)
    assert event.terms == terms.BUILT_IN


@pytest.mark.parametrize("topic", TOPICS, ids=lambda topic: topic.name)
def test_each_topic_is_documented_as_it_is(topic: Any) -> None:
    rows = [
        line for line in (REFERENCE / "topics.md").read_text().splitlines() if f"`{topic.name}` |" in line
    ]
    assert len(rows) == 1
    _, _, key, spread, kept, what, _ = (cell.strip() for cell in rows[0].split("|"))
    assert key == (topic.key or "-")
    assert Spread(spread) is topic.spread
    days = "for ever" if topic.kept_ms is None else f"{topic.kept_ms // 86_400_000} days"
    days = "last record of each key" if topic.compacted else days
    assert kept == days + (", append time" if topic.append_time else "")
    assert re.findall(r"`(\w+)`", what) == [record.__name__ for record in topic.records]
    assert what.startswith(topic.what)


def test_no_topic_is_documented_that_does_not_exist() -> None:
    rows = re.findall(r"^\| `([a-z.]+)` \|", (REFERENCE / "topics.md").read_text(), re.M)
    assert rows == [topic.name for topic in TOPICS]


def test_every_setting_is_documented_with_its_default() -> None:
    rows = re.findall(r"^\| `(GARANT_\w+)` \| (.*?) \|", (REFERENCE / "settings.md").read_text(), re.M)
    documented, variables = dict(rows), settings_variables()
    assert len(rows) == len(documented)
    assert sorted(documented) == sorted(variables)
    shown = {"": "empty", "None": "empty", "False": "false", "True": "true", "**********": "empty"}
    assert {name: value.strip("`") for name, value in documented.items()} == {
        name: shown.get(default, default.removesuffix(".0")) for name, default in variables.items()
    }


def test_each_kind_of_difference_is_documented_in_the_same_order() -> None:
    listed = re.findall(r"^- (.*?): ", section(ROOT / "docs/how-to/verify.md", "Kinds of difference"), re.M)
    assert re.findall(r"`([a-z-]+)`", "".join(listed)) == list(WHAT_TO_DO)


def test_each_reason_for_down_is_documented() -> None:
    source = "".join(path.read_text() for path in (ROOT / "services/probe").rglob("*.py"))
    reasons = set(re.findall(r'(?:CheckFailed\(|"down", error=)"([^"]+)"\)', source))
    assert len(reasons) > 15
    reasons |= {*_TARGET_FAULTS.values(), *_CERTIFICATE_REASONS.values()}
    table = section(REFERENCE / "checks.md", "Reasons for down")
    assert {reason for reason in reasons if f"`{reason}`" not in table} == set()


def test_each_setting_that_a_provider_is_asked_for_is_named() -> None:
    page = (ROOT / "docs/operations/kafka.md").read_text()
    assert {name for topic in TOPICS for name in topic_config(topic, 3) if f"`{name}`" not in page} == set()


def test_each_field_of_an_explanation_is_documented() -> None:
    table = section(ROOT / "docs/how-to/audit-a-credit.md", "The explanation as JSON")
    listed = re.findall(r"`(\w+)`", "".join(re.findall(r"^\|.*?\|", table, re.M)))
    assert sorted(listed) == sorted(Explanation.__struct_fields__)


def test_each_monitor_is_documented_with_the_timestamps_of_its_template() -> None:
    rows = section(REFERENCE / "monitors.md", "Timestamps").splitlines()
    for monitor in (monitor for key, monitor in FORMATS.items() if key != "json"):
        (row,) = (row for row in rows if monitor.product in row)
        assert all(f"`{field}`" in row for field in re.findall(r'"(?:at|since)": "(.*?)"', monitor.setup))


def test_each_guarantee_names_a_test() -> None:
    page = (ROOT / "docs/explanation/guarantees.md").read_text()
    assert re.findall(r"^\| (\d+) \| `tests/", page, re.M) == re.findall(r"^(\d+)\. ", page, re.M)


def example() -> tuple[list[bytes], list[bytes]]:
    """The history on the page about replay files, and the events that it shows."""
    blocks = re.findall(r"```json\n(.*?)```", (REFERENCE / "replay-file.md").read_text(), re.S)
    history, emitted = (block.encode().splitlines() for block in blocks)
    return history, emitted


def test_the_replay_example_prints_what_the_page_shows() -> None:
    history, emitted = example()
    assert list(replay_lines(history)) == emitted


def test_the_digest_is_what_the_page_says() -> None:
    """Computed with hashlib as the page describes it, without the projections."""
    history, emitted = example()
    digest, left = sha256(b"").digest(), list(emitted)
    assert digest.hex() in (REFERENCE / "replay-file.md").read_text()
    for offset, line in enumerate(history):
        read = json.loads(line)
        entry = {"recorded_at": read["recorded_at"], "source": None, "event": read["event"]}
        digest = sha256(digest + json.dumps(entry, separators=(",", ":")).encode()).digest()
        while left and json.loads(left[0])["journal"]["offset"] == offset:
            assert json.loads(left[0])["journal"]["digest"] == digest.hex()
            digest = sha256(digest + left.pop(0)).digest()
    assert left == []
