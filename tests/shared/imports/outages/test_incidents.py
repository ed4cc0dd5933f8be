"""Incidents in the shapes of Better Stack, PagerDuty and Statuspage."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.shared.kit.outage_tables import OUTAGE, problems, read, spans

EXPORTS = Path(__file__).parent / "exports"
TIMES = "2026-03-04 09:00,2026-03-04 10:30"


def notes(text):
    return [(one.typed or one.kind, one.other) for one in read(text).notes]


@pytest.mark.parametrize(
    ("name", "noted"),
    [
        ("better_stack", [("still_open", "4")]),
        ("pagerduty", [("still_open", "4"), ("low", "3")]),
        ("pagerduty_analytics", [("still_open", "4"), ("low", "3")]),
        ("statuspage", [("still_open", "6"), ("none", "5"), ("minor", "3"), ("maintenance", "4")]),
    ],
)
def test_each_export_gives_the_same_outages_and_names_its_open_and_harmless_incidents(name, noted):
    text = (EXPORTS / f"{name}.csv").read_text()
    assert spans(text) == [OUTAGE, ("mail", "2026-11-30T22:00:00.000Z", "2026-12-01T00:00:00.000Z")]
    assert (spans(text, "unmeasured"), notes(text)) == ([], noted)


@pytest.mark.parametrize(
    "text",
    [
        "name,status,started_at,duration\n"
        "shop,Resolved,2026-03-04 09:00,1 h\nshop,Started,2026-03-04 10:00,30 min",
        "name,created_at,date,duration\nshop,2026-03-09 12:00,2026-03-04 09:00,90 min",
        f"name,started_at,resolved_at,impact\nshop,{TIMES},nobody could order",
        f"name,started_at,resolved_at,impact,status\nshop,{TIMES},minor,down",
        f"name,start,end,impact\nshop,{TIMES},minor",
        f"name,created_at,resolved_at\nshop,{TIMES}\nshop,2026-12-02 09:00,",
    ],
    ids=["started is not up", "date wins", "name is a target", "counted", "no incidents", "opened later"],
)
def test_the_outage_is_read_whatever_else_the_row_says(text):
    assert (spans(text), notes(text)) == ([OUTAGE], [])


@pytest.mark.parametrize(
    "text",
    [
        f"start,end,Components\n{TIMES},database",
        f"start,end,Service name\n{TIMES},Web",
        f"name,start,end,Components\nshop,{TIMES},database",
        f"name,Created at,start,end,impact\nshop,2026-03-09 12:00,{TIMES},major",
        f"target,start,resolved,impact\nshop,{TIMES},minor",
    ],
)
def test_a_vendors_own_table_keeps_its_meaning_beside_a_column_that_exports_have(text):
    assert spans(text, named=["shop"] if text.startswith("start") else []) == [OUTAGE]


def test_an_incident_is_an_outage_of_each_of_its_components():
    text = f'name,components,created_at,resolved_at\nPower cut,"Webshop Müller, Post",{TIMES}'
    assert spans(text, named=["Post=mail"]) == [("mail", *OUTAGE[1:]), OUTAGE]


def test_a_title_is_not_taken_for_a_target():
    text = f"name,impact,created_at,resolved_at\nMail,major,{TIMES}"
    assert spans(text, named=["shop"]) == [OUTAGE]


def test_a_target_with_only_harmless_incidents_was_up():
    text = f"service,status,created_at,resolved_at\nshop,completed,{TIMES}"
    assert ([one.state for one in read(text).spans], notes(text)) == (["up"], [("completed", "2")])


@pytest.mark.parametrize(
    ("row", "words"),
    [
        ("shop,resolved,2026-03-04 09:00,", "neither end nor duration"),
        ("shop,Postmortem,2026-03-04 09:00,null", "neither end nor duration"),
        ("shop,snoozed,2026-03-04 09:00,", "'snoozed' is none of"),
        ("shop,triggered,2025-03-04 09:00,", "not within the observed period"),
        (f",resolved,{TIMES}", "target is missing"),
        (f"shop;docs,resolved,{TIMES}", "no target 'docs'"),
    ],
)
def test_an_incident_is_never_guessed(row, words):
    (message,) = problems(f"components,status,created_at,resolved_at\n{row}")
    assert words in message
