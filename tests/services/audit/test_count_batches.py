"""Explanations, checkpoints, evidence and late facts in a journal with a batch of counts."""

import pytest
from msgspec.structs import replace

from cli.audit.credit_totals import CreditTotals
from garant.events.codec import decode_event, decode_line
from garant.events.count_batches import batch_counts
from garant.time import MINUTE, SECOND
from services.audit.evidence.comparison import compare_files
from services.audit.evidence.replay_file import make_evidence
from services.audit.explanations.credit_proof import explain_from_checkpoints
from services.audit.explanations.explanation import explain_credit
from services.sla.checkpoints import store
from services.sla.checkpoints.credit_revisions import replay_records
from services.sla.checkpoints.writer import update_checkpoints
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.status.registry.outage_import.batches import divide_into_batches
from shared.imports.outages.spans import ObservedSpan
from tests.services.audit.kit.evidence import Entries
from tests.services.audit.kit.example_journal import credits
from tests.services.audit.kit.late_imports import late_imports, records_of
from tests.services.audit.kit.signed_files import evidence, read
from tests.services.sla.kit.checkpoints import record
from tests.services.sla.kit.held_batches import COUNTS, FIRST, closed_november, wait
from tests.services.sla.kit.story import changed, observed, started

CREDIT = "S-1/uptime/2026-11"
BATCH = batch_counts([*COUNTS, replace(FIRST, target="secret")])
WHOLE_OR_NOT = pytest.mark.parametrize("published", [BATCH, BATCH[:-1]], ids=["whole", "interrupted"])


def backfilled(counts, waits=True):
    """Another customer has the target of the batch's last count."""
    story = closed_november()
    story.record(started("S-2", "A-2", ("secret",)))
    for one in counts:
        story.at(story.now + 2 * SECOND).record(observed(story.now, "secret"), one)
    if waits:
        wait(story)
    return story


@WHOLE_OR_NOT
def test_a_revision_names_the_backfill_and_only_own_targets_also_from_checkpoints(
    topics, monkeypatch, published
):
    monkeypatch.setattr(store, "INTERVAL", 4)
    records = records_of(backfilled(published))
    revisions = credits(records)[CREDIT]
    full = explain_credit(revisions, replay_records(records, revisions))
    assert [(one.cause, one.reason) for one in full.revisions] == [
        ("a backfill of the counts of requests to a, b", "requests")
    ]
    record(topics, records)
    update_checkpoints(topics, 0)
    quick = explain_from_checkpoints(topics, CREDIT)
    assert quick.checkpoints
    assert replace(quick, checkpoints=(), replayed_entries=full.replayed_entries) == full


@WHOLE_OR_NOT
def test_evidence_has_a_batch_of_its_own_and_is_true_at_every_entry(published):
    story = backfilled([published[0], *published])
    start = len(closed_november().entries)
    files = [
        make_evidence(Entries(story.entries[:end]), "A-1") for end in range(start, len(story.entries) + 1)
    ]
    events = [decode_event(decode_line(line).event) for line in files[-1].content.splitlines()]
    assert [one.batch.size for one in events if hasattr(one, "batch")] == [3, 3, 3]
    assert BATCH[0].batch.id.encode() not in files[-1].content
    assert [(one.credit, one.revision) for one in files[-1].credits] == [(CREDIT, 1)]


def test_a_batch_that_grows_in_later_evidence_is_no_rewriting():
    story = backfilled(BATCH)
    earlier = read(evidence(story.entries))
    story.at(story.now + MINUTE).record(changed("2026-11-01", targets=("a", "b", "secret")))
    later = evidence(story.entries)
    assert b'"size":4' in later
    assert compare_files(earlier, earlier) == compare_files(earlier, read(later)) == []


def test_a_batch_is_one_late_fact_and_none_while_it_is_held():
    assert [kind for kind, *_ in late_imports(backfilled(BATCH))] == ["requests"]
    assert late_imports(backfilled(BATCH[:-1], waits=False)) == []


def test_the_totals_of_a_file_say_how_many_counts_are_still_held():
    totals = CreditTotals(SlaProjection(History()))
    for one in records_of(backfilled(BATCH[:-1], waits=False)):
        totals.apply(one.offset, one.value, None)
    assert totals.describe().endswith("the file ends within a batch: 3\n")


def test_an_import_does_not_complete_an_interrupted_batch_of_counts():
    held = backfilled(BATCH[:-1], waits=False).projection.history.held
    (span,) = divide_into_batches([ObservedSpan("a", 0, 1, "up", "")], [], "import", held)
    assert span.batch.id == "import-1"
