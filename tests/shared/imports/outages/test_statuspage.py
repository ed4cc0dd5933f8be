"""Statuspage's incidents as JSON: which outages they give, and what the preview says about the rest."""

from __future__ import annotations

import json
from unittest.mock import patch

import pytest

from garant.time import HOUR, format_instant, parse_instant
from shared.imports.outages import statuspage
from shared.imports.outages.problems import ImportRefused
from shared.imports.outages.table import read_outages
from shared.imports.outages.targets import KnownTargets
from tests.shared.kit.outage_tables import MAJOR, MIXED, SLOW, UP, at, incident, update

KNOWN = KnownTargets({"shop": "Shop", "mail": "Mail"})
PERIOD = parse_instant("2025-01-01T00:00:00Z"), parse_instant("2025-03-05T00:00:00Z")


def outage(start="09:00", end="10:00", title="Errors", **component):
    return incident(update(start, UP, MAJOR, **component), update(end, MAJOR, UP, **component), name=title)


def read(content, named=(), count_partial=False, period=PERIOD):
    data = content if isinstance(content, bytes) else json.dumps(content).encode()
    return read_outages(data, period, None, named, KNOWN, count_partial)


def downs(found):
    spans = (one for one in found.spans if one.state == "down")
    return [f"{one.target} {clock(one.starts_at)}-{clock(one.ends_at)}" for one in spans]


def clock(ms):
    return format_instant(ms)[11:16]


def noted(found):
    return [note.kind for note in found.notes if note.kind != "incidents_covered"]


def refusal(content, **options):
    with pytest.raises(ImportRefused) as refused:
        read(content, **options)
    return refused.value.problems[0]


def test_partial_outages_count_only_by_an_answer():
    unanswered = read([MIXED], count_partial=None)
    assert (unanswered.needs_answer, unanswered.spans) == (True, [])
    assert unanswered.downtime_ms == (2 * HOUR, 3 * HOUR)
    assert (downs(read([MIXED])), noted(read([MIXED]))) == (["shop 10:00-12:00"], ["skipped_partial"])
    assert downs(read([MIXED], count_partial=True)) == ["shop 09:00-12:00"]
    assert downs(read([outage()], count_partial=None)) == ["shop 09:00-10:00"]


DOWN = update("09:00", UP, MAJOR)


@pytest.mark.parametrize(
    ("incidents", "span", "notes"),
    [
        ([incident(DOWN, update("09:30"), update("10:00", MAJOR, SLOW))], "09:00-10:00", []),
        ([incident(DOWN, update("15:00", MAJOR, UP, display_at=at("10:00")))], "09:00-10:00", []),
        ([incident(DOWN, update("2025-03-04T11:00:00+01:00", MAJOR, UP))], "09:00-10:00", []),
        (
            [
                incident(
                    DOWN, update("11:00", MAJOR, MAJOR), update("12:00", MAJOR, UP, display_at=at("10:00"))
                )
            ],
            "09:00-10:00",
            [],
        ),
        ([incident(DOWN)], "09:00-20:00", ["end_unrecorded"]),
        ([incident(DOWN, update("10:00", UP, UP))], "09:00-10:00", ["end_unrecorded"]),
        (
            [incident(DOWN, update("23:00", MAJOR, UP, status="postmortem"))],
            "09:00-20:00",
            ["end_unrecorded"],
        ),
        ([incident(DOWN, resolved=None)], "09:00-00:00", ["outage_open"]),
        (
            [
                incident(
                    DOWN,
                    update("10:00"),
                    resolved=None,
                    components=[{"id": "c1", "name": "Shop", "status": UP}],
                )
            ],
            "09:00-10:00",
            ["end_unrecorded"],
        ),
        ([incident(DOWN), outage("09:30", "11:00", "Other")], "09:00-11:00", []),
        ([outage(), incident(update("09:30", UP, UP), name="Other")], "09:00-10:00", ["skipped_no_state"]),
        (
            [incident(update("08:00", UP, MAJOR), resolved="07:00", name="Late"), outage()],
            "09:00-10:00",
            ["skipped_no_length"],
        ),
    ],
)
def test_an_outage_lasts_as_long_as_the_page_showed_it(incidents, span, notes):
    found = read(incidents)
    assert (downs(found), noted(found)) == ([f"shop {span}"], notes)


NOBODY = [{"name": "No components were affected by this update."}]


@pytest.mark.parametrize(
    ("skipped", "kind"),
    [
        (incident(update("09:00")), "no_component"),
        (incident(update("09:00", affected_components=NOBODY)), "no_component"),
        (incident(update("09:00"), components=[{"id": "c1", "name": "Shop"}]), "no_state"),
        (incident(update("09:00", UP, SLOW)), "degraded"),
        (incident(DOWN, impact="maintenance", status="completed"), "maintenance"),
        (incident(update("20:00", UP, MAJOR, status="resolved")), "no_length"),
        (outage(name="Forum"), "component"),
        (outage("2024-03-04T09:00:00Z", "2024-03-04T10:00:00Z"), "outside"),
    ],
)
def test_every_skipped_incident_is_listed_with_its_reason(skipped, kind):
    found = read([skipped], named=["shop"])
    assert (downs(found), noted(found)) == ([], [f"skipped_{kind}"])
    assert found.notes[1].incidents[0].endswith(": Errors")


def test_an_outage_is_cut_to_the_observed_period():
    found = read([outage()], period=(parse_instant("2025-03-04T09:30:00Z"), PERIOD[1]))
    assert (downs(found), noted(found)) == (["shop 09:30-10:00"], ["skipped_outside"])


def test_components_match_by_earlier_names_and_without_their_group_but_never_by_a_shared_name():
    renamed = read([outage(), outage("11:00", "12:00", "Later", name="Store")])
    assert downs(renamed) == ["shop 09:00-10:00", "shop 11:00-12:00"]
    assert renamed.notes[-1].other == "Store → shop"
    europe, asia = (
        outage(name="Europe - Shop"),
        outage("11:00", "12:00", "Later", name="Asia - Shop", code="c2"),
    )
    assert downs(read([europe])) == ["shop 09:00-10:00"]
    assert refusal([europe, asia]).other == "Asia - Shop, Europe - Shop"
    chosen = read([europe, asia], named=["Europe - Shop=shop"])
    assert (downs(chosen), chosen.notes[1].typed) == (["shop 09:00-10:00"], "Asia - Shop")
    assert downs(read([europe, asia], named=["c2=mail"])) == ["mail 11:00-12:00"]
    assert refusal([europe], named=["c1=shpo"]).kind == "near_name"


def test_pages_may_follow_each_other_and_the_latest_version_of_an_incident_counts():
    old = incident(DOWN, resolved=None, updated_at=at("09:00"))
    pages = [{"page": {}, "incidents": [outage() | {"updated_at": at("10:00")}]}, [old], []]
    for data in (b"".join(json.dumps(page).encode("utf-16") for page in pages), pages):
        assert downs(read(data)) == ["shop 09:00-10:00"]


def test_the_time_before_a_full_page_is_not_taken_as_up():
    many = [outage(title=str(number)) for number in range(100)]
    for full in ({"incidents": many[:50]}, many):
        problem = refusal(full)
        assert (problem.kind, problem.other) == ("history_cut_off", "2025-03-04T09:00:00.000Z")
        assert downs(read(full, period=(parse_instant(problem.other), PERIOD[1]))) == ["shop 09:00-10:00"]
    assert "before and after them counts as up" in read([many, []]).notes[0].message


def test_only_the_last_page_of_the_management_api_completes_a_full_response():
    many = [outage(title=str(number)) for number in range(100)]
    old = outage("2025-01-04T09:00:00Z", "2025-01-04T10:00:00Z", "Old")
    new = outage("11:00", "12:00", "New")
    public, still_open = {"page": {}, "incidents": many[:50]}, old | {"resolved_at": None}
    for short in ({"incidents": []}, {"incidents": [old]}, {"incident": old}, [], [still_open], [new]):
        problem = refusal([public, short])
        assert (problem.kind, problem.other) == ("history_cut_off", "2025-03-04T09:00:00.000Z")
    assert len(downs(read([many, [old]]))) == 2


def test_a_summary_is_not_taken_as_the_history():
    summary = {"page": {}, "components": [], "status": {}, "incidents": [incident(DOWN, resolved=None)]}
    assert "use incidents.json" in refusal(summary).message


@pytest.mark.parametrize(
    ("content", "kind"),
    [
        (json.dumps([MIXED]).encode()[:-9], "not_statuspage"),
        (b"[" * 100_000, "not_statuspage"),
        ({"error": "Could not authenticate"}, "not_statuspage"),
        ([incident(update("09:00", UP, "full_outage"))], "not_statuspage"),
        ([incident(update("2025-03-04T09:00:00", UP, MAJOR))], "not_statuspage"),
        ([], "no_incidents"),
        ([MIXED | {"page_id": "a"}, outage(title="Other") | {"page_id": "b"}], "several_status_pages"),
    ],
    ids=range(7),
)
def test_other_json_is_refused(content, kind):
    assert refusal(content).kind == kind


def test_a_table_may_begin_with_a_bracket():
    table = b"[Outages]\ntarget,start,end\nshop,2025-03-04T09:00Z,2025-03-04T10:00Z"
    assert downs(read(table)) == ["shop 09:00-10:00"]


@pytest.mark.parametrize("time", ["9999-12-31T23:59:59-12:00", "0001-01-01T00:00:00+14:00"])
def test_an_impossible_year_is_refused_in_json_and_in_tables(time):
    full_page = [outage(time, time, f"Errors {number}") for number in range(100)]
    for content in (full_page, [outage(end=time)], [incident(DOWN, resolved=time)]):
        assert f"impossible date {time[:10]}" in refusal(content).message
    for header in ("target,start,end", "service_name,created_at,resolved_at"):
        assert refusal(f"{header}\nshop,{at('09:00')},{time}".encode()).line == 2


def test_the_work_grows_with_the_number_of_updates_and_not_with_its_square():
    updates = [update("09:00", UP, MAJOR, status="resolved")] * 200
    with patch.object(statuspage, "_ms", wraps=statuspage._ms) as read_time:
        read([incident(*updates)])
    assert read_time.call_count < 10 * len(updates)
