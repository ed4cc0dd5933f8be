"""Evidence and replay files carry the marker of the corrected rules."""

from datetime import date

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from cli.audit.replay import late_facts_of_file
from cli.main import app
from garant.events import RulesCorrected, Source, SubscriptionCancelled
from garant.events.codec import encode
from services.audit.evidence.comparison import compare_files
from tests.services.audit.kit.evidence import OUTAGE, events_in, file_of
from tests.services.audit.kit.signed_files import evidence, read
from tests.services.sla.kit.story import close_month, corrected, november

CANCELLED = SubscriptionCancelled("A-1", "S-1", date(2027, 3, 1), "S-2")


def test_evidence_has_the_first_marker_in_its_place_and_no_field_that_was_ignored():
    story = november(OUTAGE)
    story.record(RulesCorrected(), source=Source("terms.events", 0, 0))
    story.record(CANCELLED, RulesCorrected(), CANCELLED, RulesCorrected())
    found = [
        (event["type"], event.get("successor"))
        for event in events_in(file_of(story))
        if event["type"] in ("RulesCorrected", "SubscriptionCancelled")
    ]
    assert found == [
        ("SubscriptionCancelled", None),
        ("RulesCorrected", None),
        ("SubscriptionCancelled", "S-2"),
    ]


def test_the_upgrade_is_no_rewriting_of_history_but_dropping_the_marker_is():
    story = november(OUTAGE)
    story.record(replace(CANCELLED, successor=None))
    before = read(evidence(story.entries))
    story.at("2026-12-01 03:00").record(RulesCorrected())
    marker = story.entries[-1]
    close_month(story)
    after = read(evidence(story.entries))
    assert compare_files(before, after) == []
    [change] = compare_files(after, read(evidence([one for one in story.entries if one != marker])))
    assert change.text.startswith('Missing or changed: "rules corrected"')


def test_the_marker_changes_no_late_fact():
    def late_facts(*entries):
        story = november(OUTAGE)
        story.record(*entries)
        story.at("2026-12-20 10:00").record(corrected(*OUTAGE, "up"))
        return late_facts_of_file(story.entries)

    assert late_facts(RulesCorrected()) == late_facts(b'{"type":"ClockAdvanced"}') != []


@pytest.mark.parametrize("has_marker", [False, True])
def test_a_replay_says_if_the_file_lacks_the_marker(has_marker):
    story = november(OUTAGE)
    story.record(*[RulesCorrected()] * has_marker)
    result = CliRunner().invoke(app, ["replay", "-"], input=b"\n".join(story.entries))
    assert result.exit_code == 0
    assert result.stdout_bytes.splitlines() == story.emitted_bytes
    assert result.stderr.startswith("partition 0: digest ")
    assert ("the rules of Garant 0.6.0" in result.stderr) != has_marker


def test_the_marker_cannot_be_published():
    result = CliRunner().invoke(app, ["publish", "-"], input=encode(RulesCorrected()))
    assert "only the journal has RulesCorrected events" in f"{result.output}{result.exception}"
