"""After a correction that leaves the amount alone, an explanation has the present figures, says what has
changed, and still proves the revision."""

from __future__ import annotations

import json

import pytest

from garant.choices import LANGUAGES
from garant.events import ClockAdvanced, DowntimeCorrected
from garant.time import HOUR, Instant, parse_instant
from services.audit.explanations.quick_explanation import explain_from_snapshot
from services.sla.checkpoints.writer import update_checkpoints
from tests.services.audit.kit.example_journal import OUTAGE, UPTIME, credits, journal, october_with_outages
from tests.services.audit.kit.explanations import page_of
from tests.services.sla.kit.checkpoints import garant, record, short_intervals

__all__ = ["short_intervals"]

AT = "2026-11-05T08:00:00.000Z"
END = parse_instant("2026-10-11T06:00:00.000Z")
CORRECTION = DowntimeCorrected(
    "shop", Instant(END - 4 * HOUR), END, "up", "our firewall", "anna", parse_instant(AT)
)
IDLE = [(AT, ClockAdvanced())] * 25
BEFORE = journal([*october_with_outages(), *IDLE])
RECORDS = journal([*october_with_outages(), *IDLE, (AT, CORRECTION), *IDLE])


@pytest.mark.parametrize("checkpoints", ["before the correction", "after it", "not used"])
def test_the_command_has_the_present_figures_and_proves_the_revision(topics, checkpoints):
    assert credits(RECORDS) == credits(BEFORE)
    record(topics, BEFORE)
    update_checkpoints(topics, 0)
    flags = ["--full-replay"] if checkpoints == "not used" else []
    assert "Changed since" not in garant("explain", UPTIME, *flags)[1]
    record(topics, RECORDS, len(BEFORE))
    if checkpoints == "after it":
        update_checkpoints(topics, 0)
    status, text = garant("explain", UPTIME, *flags)
    assert (status, "from the checkpoint" in text) == (0, not flags)
    assert "uptime 95.838 %: the promise was missed" in text
    assert "Changed since revision 1, for the same amount uptime 95.302 % then, 95.838 % now" in text
    assert text.count("our firewall") == 1
    outage = json.loads(garant("explain", OUTAGE, "--json", *flags)[1])
    assert (outage["down_ms"], outage["as_granted"]["down_ms"]) == (26 * HOUR, 30 * HOUR)
    assert outage["replay_agrees"]


def test_the_page_has_the_present_figures_and_names_the_earlier_ones(topics):
    record(topics, RECORDS)
    found = next(explain_from_snapshot(topics, UPTIME))
    assert found.corrections == (CORRECTION,)
    page = page_of(found)
    assert page.index("95.838") < page.index("Uptime was 95.302")
    assert all("302" in page_of(found, language) for language in LANGUAGES)
