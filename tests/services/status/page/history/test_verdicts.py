"""The page shows terms, and events whose order matters, as the journal has decided."""

from __future__ import annotations

from itertools import permutations

import pytest

from garant.client.status.maintenance import Phase
from garant.events import Source
from garant.events.codec import encode, encode_entry
from garant.events.origin import Origin
from services.status.page.history.snapshot import decode_snapshot, encode_snapshot
from shared.topics import TERMS_EVENTS, UPTIME_CHANGES
from tests.services.sla.kit.story import (
    announced,
    corrected,
    instant,
    maintenance_cancelled,
    observed,
    published,
    state,
    terms_with,
)
from tests.services.status.kit.terms import (
    DECEMBER,
    IN_TIME,
    NOW,
    TOO_LATE,
    new_projection,
    with_terms,
)


def test_the_sla_page_has_only_what_every_journal_partition_has_accepted():
    def names(*recorded):
        return [version.name for version in with_terms(*recorded).site(NOW).sla[0].versions]

    assert names(IN_TIME, IN_TIME) == ["first", "december"]
    assert names(IN_TIME, TOO_LATE) == names(TOO_LATE, TOO_LATE) == names(IN_TIME, None) == ["first"]


def promised(projection):
    return projection.site(NOW).components["shop"].months[0].target_percent


@pytest.mark.parametrize(
    ("recorded", "verdict", "promise"),
    [
        ((IN_TIME, IN_TIME), "accepted", "99.9"),
        ((TOO_LATE, TOO_LATE), "rejected", "99"),
        ((IN_TIME, TOO_LATE), "partly rejected", "99"),
        ((TOO_LATE, IN_TIME), "partly rejected", "99"),
        ((None, None), "not judged yet", "99"),
        ((IN_TIME, None), "not judged yet", "99"),
    ],
)
def test_the_page_promises_only_what_every_journal_partition_has_accepted(recorded, verdict, promise):
    projection = with_terms(*recorded)
    first, december = projection.judged_terms()
    assert (first.verdict, december.verdict, promised(projection)) == ("accepted", verdict, promise)
    why = "terms recorded on 2026-12-02 cannot take effect on 2026-12-01" if TOO_LATE in recorded else None
    assert december.reason == why
    assert new_projection(decode_snapshot(encode_snapshot(projection.state))).judged_terms() == [
        first,
        december,
    ]


@pytest.mark.parametrize("repair", [0, 1])
def test_a_page_that_was_made_changes_with_the_last_verdict(repair):
    projection = with_terms(IN_TIME, None)
    assert promised(projection) == "99"
    entry = encode_entry(instant(IN_TIME), encode(DECEMBER), Source(TERMS_EVENTS.name, 0, 1, repair))
    projection.note_entry(1, 11, entry)
    assert projection.accept_terms(projection.judged_terms())
    assert (promised(projection), len(projection.judged_terms())) == ("99.9", 2)


def test_terms_that_a_repair_has_added_again_stay_in_force():
    projection = with_terms(None)
    skipped = published(terms_with(target_percent="95"), "draft", "2026-12-01")
    for number, (event, offset, repair) in enumerate(((DECEMBER, 2, 0), (skipped, 1, 1), (DECEMBER, 2, 1))):
        entry = encode_entry(instant(IN_TIME), encode(event), Source(TERMS_EVENTS.name, 0, offset, repair))
        projection.note_entry(0, 12 + number, entry)
    projection.accept_terms(projection.judged_terms())
    assert promised(projection) == "99.9"


def test_an_event_that_was_taken_for_a_repeat_is_shown_once_a_repair_has_added_it():
    projection, headers = new_projection(), [("origin", str(Origin("monitor", 0, 0)).encode())]
    down = encode(state("2026-12-20 11:30", "down"))
    for offset, data in enumerate((encode(state("2026-12-20 11:00", "up")), down)):
        projection.apply(UPTIME_CHANGES, 0, offset, data, headers)
    assert projection.site(NOW).components["shop"].status == "up"
    projection.note_entry(0, 1, encode_entry(NOW, down, Source(UPTIME_CHANGES.name, 0, 1, 1)))
    assert projection.follow_journal_order()
    assert projection.site(NOW).components["shop"].status == "down"


def read_in_every_order(*journaled):
    """The page for each order in which the partitions can be read. Each event has a partition of its own;
    the journal has them in the order given, and is read before them or after."""
    for order in permutations(range(len(journaled))):
        for journal_first in (True, False):
            projection = new_projection()

            def read_journal(projection=projection):
                for number, event in enumerate(journaled):
                    entry = encode_entry(NOW, encode(event), Source(UPTIME_CHANGES.name, number, 0))
                    projection.note_entry(0, number, entry)

            if journal_first:
                read_journal()
            for number in order:
                projection.apply(UPTIME_CHANGES, number, 0, encode(journaled[number]))
                projection.follow_journal_order()
            if not journal_first:
                read_journal()
            projection.follow_journal_order()
            assert projection.state.journal.to_order == []
            yield projection.site(NOW)


def test_a_cancellation_in_another_partition_counts_unless_the_journal_has_rejected_it():
    plan, cancellation = announced("2026-12-24 20:00", "2026-12-24 22:00"), maintenance_cancelled(NOW)
    assert {site.maintenance[0].phase for site in read_in_every_order(plan, cancellation)} == {
        Phase.CANCELLED
    }
    assert {site.maintenance[0].phase for site in read_in_every_order(cancellation, plan)} == {
        Phase.ANNOUNCED
    }


@pytest.mark.parametrize(
    "events",
    [
        [state("2026-12-20 11:00", "up"), state("2026-12-20 11:00", "down"), observed(NOW)],
        [
            state("2026-12-20 11:00", "up"),
            corrected("2026-12-20 11:00", NOW, "up", NOW),
            corrected("2026-12-20 11:00", NOW, "down", NOW),
        ],
    ],
    ids=["states", "corrections"],
)
def test_of_two_events_of_one_instant_the_later_one_in_the_journal_counts(events):
    down = {site.components["shop"].months[0].figure.down_ms for site in read_in_every_order(*events)}
    assert down == {3_600_000}


def test_an_event_is_no_repeat_of_a_later_one_that_was_read_first_from_another_partition():
    projection = new_projection()
    for partition, event in ((1, state("2026-12-20 11:30", "up")), (0, state("2026-12-20 11:00", "down"))):
        headers = [("origin", str(Origin("monitor", 0, partition)).encode())]
        assert projection.apply(UPTIME_CHANGES, partition, 0, encode(event), headers)
    assert projection.site(NOW).components["shop"].months[0].figure.down_ms == 1_800_000


def test_an_observation_counts_that_is_read_before_the_first_state_of_a_target():
    projection = new_projection()
    projection.apply(UPTIME_CHANGES, 0, 0, encode(observed(NOW, "db")))
    projection.apply(UPTIME_CHANGES, 1, 0, encode(state("2026-12-19 11:00", "up", "db")))
    assert projection.state.targets["db"].timeline.observed_until == NOW
