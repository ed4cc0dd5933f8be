"""Explanations, checkpoints, evidence and late facts in a journal with an import's batches."""

import pytest
from msgspec.structs import replace

from cli.audit.credit_totals import CreditTotals
from garant.time import MINUTE, SECOND
from services.audit.evidence.replay_file import make_evidence
from services.audit.explanations.credit_proof import explain_from_checkpoints
from services.audit.explanations.explanation import explain_credit
from services.sla.checkpoints import store
from services.sla.checkpoints.credit_revisions import replay_records
from services.sla.checkpoints.writer import update_checkpoints
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from tests.services.audit.kit.evidence import Entries, facts_in
from tests.services.audit.kit.example_journal import credits
from tests.services.audit.kit.late_imports import late_imports, records_of
from tests.services.sla.kit.checkpoints import record
from tests.services.sla.kit.held_batches import (
    DOWN_A,
    DOWN_B,
    UP_A,
    UP_B,
    customer,
    wait,
)
from tests.services.sla.kit.story import changed, corrected, in_batch, observed, started

OUTAGE = "S-1/outage/2026-11-09T23:00:00.000Z"
BATCH = in_batch(UP_A, UP_B, DOWN_A, DOWN_B, replace(DOWN_B, target="secret"))


def imported(corrections):
    """Other entries come in between. Where corrections are missing, they also come while the wait is over."""
    story = customer()
    story.record(started("S-2", "A-2", ("secret",)))
    for one in corrections:
        story.at(story.now + 2 * SECOND).record(observed(story.now, "secret"), one)
    for minutes in 5, 2:
        story.at(story.now + minutes * MINUTE).record(changed("2026-12-20", "S-2", "A-2", price="1.00"))
    wait(story)
    return story


@pytest.mark.parametrize("published", [BATCH, BATCH[:-1]], ids=["whole", "interrupted"])
def test_a_revision_names_the_import_and_its_outages_also_from_checkpoints(topics, monkeypatch, published):
    monkeypatch.setattr(store, "INTERVAL", 4)
    records = records_of(imported(published))
    revisions = credits(records)[OUTAGE]
    full = explain_credit(revisions, replay_records(records, revisions))
    assert [one.cause for one in full.revisions] == [
        "import by staff-7: a down from 2026-11-09T23:00:00.000Z, b down from 2026-11-10T14:00:00.000Z"
    ]
    record(topics, records)
    update_checkpoints(topics, 0)
    quick = explain_from_checkpoints(topics, OUTAGE)
    assert quick.checkpoints[0] > 4  # in the middle of the batch
    assert replace(quick, checkpoints=(), replayed_entries=full.replayed_entries) == full


@pytest.mark.parametrize("published", [BATCH, BATCH[:-1]], ids=["whole", "interrupted"])
def test_evidence_is_true_at_every_entry_only_grows_and_says_nothing_of_the_batch(published):
    entries = imported(published).entries
    files = [make_evidence(Entries(entries[:end]), "A-1") for end in range(1, len(entries) + 1)]
    last = list(facts_in(files[-1].content))
    assert [one.credit for one in files[-1].credits if one.total] == [OUTAGE]
    assert (files[-1].content.count(b"DowntimeCorrected"), b"batch" in files[-1].content) == (4, False)
    for earlier in (list(facts_in(one.content)) for one in files):
        assert earlier == last[: len(earlier)]


def test_a_revision_names_the_correction_that_waited_with_the_import():
    first, last = in_batch(UP_A, UP_B)
    by_person = corrected("2026-11-10 00:00", "2026-11-12 00:00", "down", target="a")
    records = records_of(imported([first, by_person, last]))
    revisions = credits(records)[OUTAGE]
    (line,) = explain_credit(revisions, replay_records(records, revisions)).revisions
    assert line.cause.endswith("; correction by staff-7: checked by hand")


def test_the_totals_of_a_file_say_which_corrections_are_still_held():
    story, totals = customer(), CreditTotals(SlaProjection(History()))
    story.record(*BATCH[:3])
    for one in records_of(story):
        totals.apply(one.offset, one.value, None)
    assert "Imported" not in totals.describe()
    assert totals.describe().partition("Not counted")[2].count(" to ") == 3


def test_a_batch_is_one_late_fact_however_long_it_took_and_none_while_it_is_held():
    assert late_imports(imported(BATCH)) == [("import", 0, 658)]
    story = customer()
    story.record(*BATCH[:3], replace(DOWN_A, state="up"))
    assert late_imports(story) == []
