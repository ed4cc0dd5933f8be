"""The filter by which other programs drop repeated events."""

import pytest

from garant.events.origin import Origin
from garant.events.repeats import HistoryRewound, RepeatFilter
from shared.kafka.cloudevents import event_headers


def headers(offset, step=0, stream="sla.journal", at=1_000):
    origin = Origin(stream, 0, offset, step)
    written = event_headers(b"{}", type_name="Any", source="/garant/sla", time_ms=at, origin=origin)
    return [(name, value.encode()) for name, value in written.items()]


def test_only_the_first_record_of_an_event_is_new_also_after_the_filter_was_stored():
    saved, verdicts = None, []
    for position in [(7, 0), (7, 1), (7, 0), (7, 1), (7, 2), (10, 0), (9, 0)]:
        repeats = RepeatFilter(saved)
        verdicts.append(repeats.is_new("t", 0, headers(*position)))
        saved = repeats.save()
    assert verdicts == [True, True, False, False, True, True, False]


def test_topics_partitions_and_streams_have_no_order_among_them():
    repeats = RepeatFilter()
    assert repeats.is_new("t", 0, headers(9))
    assert repeats.is_new("t", 1, headers(3))
    assert repeats.is_new("u", 0, headers(3))
    assert repeats.is_new("t", 0, headers(3, stream="billing"))


@pytest.mark.parametrize(
    "form", [list, tuple, dict, lambda pairs: {name: one.decode() for name, one in pairs}]
)
def test_headers_may_come_as_any_client_gives_them(form):
    repeats, given = RepeatFilter(), form(headers(1))
    assert [repeats.is_new("t", 0, given), repeats.is_new("t", 0, given)] == [True, False]


def test_other_headers_need_not_be_text():
    assert RepeatFilter().is_new("t", 0, [("picture", b"\xff"), ("nothing", None), *headers(1)])


@pytest.mark.parametrize("given", [None, [], [("origin", None)], [("origin", b"seven")]])
def test_a_record_without_a_readable_origin_is_refused(given):
    with pytest.raises(ValueError, match="origin"):
        RepeatFilter().is_new("t", 0, given)


def test_a_new_event_with_a_used_origin_is_not_dropped_in_silence():
    repeats = RepeatFilter()
    repeats.is_new("t", 0, headers(1, at=2_000))
    repeats.is_new("t", 0, headers(2, at=1_000))  # by an instance whose clock is behind
    assert not repeats.is_new("t", 0, headers(1, at=2_000))
    with pytest.raises(HistoryRewound, match="restored from a backup"):
        RepeatFilter(repeats.save()).is_new("t", 0, headers(2, at=3_000))
