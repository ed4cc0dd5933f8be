"""`garant what-if` replays a history under other terms, and says what would have changed."""

from __future__ import annotations

import csv
import json
import os
from datetime import date
from decimal import Decimal
from pathlib import Path

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from cli.audit.replay_progress import ReplayProgress
from cli.main import app
from garant.errors import OperatorError
from garant.events import FirstResponseSent, TicketOpened
from garant.events.codec import encode
from garant.terms import BUILT_IN, Allowances
from services.audit.what_if.terms_comparison import compare_terms
from shared.previews.comparison import DateRange, Figures
from shared.terms.versions import TermsVersion
from tests.services.audit.kit.example_journal import JournalInMemory
from tests.services.audit.kit.what_if import EXACT, OUTAGE, amounts, month_with_outage, rows, what_if
from tests.services.sla.kit.story import (
    Story,
    cancelled,
    close_month,
    corrected,
    instant,
    november,
    published,
    started,
    terms_with,
)


def test_credits_are_compared_to_the_rappen(tmp_path: Path) -> None:
    (row,) = rows(what_if(tmp_path, month_with_outage(), EXACT, "--json"))
    assert row == {
        "month": "2026-11",
        "account": "A-1",
        "currency": "CHF",
        "credits": "6.58",
        "credits_with_terms": "4.11",
        "difference": "-2.47",
        "missed_deadlines": 0,
        "missed_deadlines_with_terms": 0,
    }


def test_the_page_begins_with_what_would_have_changed_in_all(tmp_path: Path) -> None:
    text = what_if(tmp_path, month_with_outage(), EXACT, version="2027").stdout
    assert text.startswith("The same history with terms 2027 in force from the beginning:")
    assert "Credits: CHF 2.47 less. Missed deadlines: as many." in text
    lines = [line.split() for line in text.splitlines()]
    assert ["A-1", "6.58", "4.11", "-2.47", "0", "0"] in lines
    assert ["total", "1", "customer", "6.58", "4.11", "-2.47", "0", "0"] in lines


def test_terms_that_were_published_do_not_replace_them(tmp_path: Path) -> None:
    story = Story().at("2026-11-01 00:00")
    story.record(published(terms_with(longer_than_hours=48), "first", "2026-01-01"), started())
    story.record(published(terms_with(target_percent="0"), "second", "2026-11-02"))
    story.observe("2026-11-01 00:00", "2026-12-01 00:00", OUTAGE)
    close_month(story)
    assert amounts(what_if(tmp_path, story, EXACT, "--json")) == [("2026-11", "6.58", "4.11")]


def test_terms_apply_from_their_date_on_or_to_all_if_that_is_to_come(tmp_path: Path) -> None:
    story = november(OUTAGE, ("2026-11-20 00:00", "2026-11-21 06:00"))
    close_month(story)
    both, one, none = ("4.11", "4.11"), ("6.58", "4.11"), ("6.58", "6.58")
    for effective_on, expected in {
        "2026-11-01": both,
        "2026-11-15": one,
        "2026-12-01": none,
        "2099-01-01": both,
    }.items():
        result = what_if(tmp_path, story, EXACT, "--json", effective_on=effective_on)
        total = sum(map(Decimal, expected))
        assert amounts(result) == [("2026-11", "13.16", str(total))], effective_on


def test_a_deadline_is_missed_under_one_of_the_terms_only(tmp_path: Path) -> None:
    """The response to the first ticket came after two hours, that to the second after half an hour; news of
    it came after the deadline."""
    story = Story().at("2026-11-01 00:00")
    story.record(started())
    for ticket, news, sent in (("T-1", "11:00", "11:00"), ("T-2", "12:00", "09:30")):
        received = instant("2026-11-02 09:00")
        story.at("2026-11-02 09:00").record(TicketOpened("A-1", "S-1", ticket, "down", "account", received))
        story.at(f"2026-11-02 {news}").record(FirstResponseSent("A-1", ticket, instant(f"2026-11-02 {sent}")))
    allowances = replace(BUILT_IN.support.first_response, cloud=Allowances("2h", "4h", "1bd", "2bd"))
    support = replace(BUILT_IN.support, first_response=allowances)
    (row,) = rows(what_if(tmp_path, story, replace(BUILT_IN, support=support), "--json"))
    assert (row["month"], row["missed_deadlines"], row["missed_deadlines_with_terms"]) == ("2026-11", 1, 0)
    for first, count in (("2026-11-02", 1), ("2026-11-03", 0)):
        assert len(rows(what_if(tmp_path, story, BUILT_IN, "--json", "--from", first))) == count


@pytest.mark.parametrize(
    ("days", "expected"),
    [
        ("--from 2026-11-10 --to 2026-11-10", [("2026-11", "6.58", "4.11")]),
        ("--from 2026-11-11", [("2026-11", "6.58", "4.11")]),
        ("--from 2026-11 --to 2026-11", [("2026-11", "13.16", "8.22")]),
        ("--to 2026-11-09", []),  # in UTC, the first outage began on that day
        ("--from 2026-11-21", []),
    ],
)
def test_an_outage_is_in_the_range_that_has_its_first_local_day(
    tmp_path: Path, days: str, expected: list[tuple[str, str, str]]
) -> None:
    story = november(OUTAGE, ("2026-11-20 00:00", "2026-11-21 06:00"))
    close_month(story)
    assert amounts(what_if(tmp_path, story, EXACT, "--json", *days.split())) == expected


def test_a_range_keeps_the_corrections_that_were_entered_after_it(tmp_path: Path) -> None:
    story = november()
    story.at("2026-12-10 09:00").record(corrected(*OUTAGE, "down"))
    result = what_if(tmp_path, story, EXACT, "--csv", "--to", "2026-11")
    (row,) = csv.DictReader(result.stdout.splitlines())
    assert (row["credits"], row["credits_with_terms"], row["to"]) == ("6.58", "4.11", "2026-11-30")


@pytest.mark.parametrize(
    ("ends_on", "days", "is_counted", "is_cut"),
    [
        (None, "--from 2026-11 --to 2026-11", True, False),
        (None, "--from 2026-11-30", True, True),
        (None, "--to 2026-11-29", False, True),
        (None, "--from 2026-12", False, False),
        (None, "--to 2026-10", False, False),
        ("2026-11-21", "--to 2026-11-20", True, False),
    ],
)
def test_an_uptime_credit_counts_on_its_last_day_and_a_cut_period_is_named(
    tmp_path: Path, ends_on: str | None, days: str, is_counted: bool, is_cut: bool
) -> None:
    story = november(("2026-11-10 00:00", "2026-11-10 10:00"))
    if ends_on:
        story.record(cancelled(ends_on))
    close_month(story)
    result = what_if(tmp_path, story, EXACT, "--json", *days.split())
    assert (bool(rows(result)), "only a part of 2026-11." in result.stderr) == (is_counted, is_cut)


def test_an_empty_range_is_named_and_not_taken_for_an_empty_history(tmp_path: Path) -> None:
    text = what_if(tmp_path, month_with_outage(), EXACT, "--from", "2027-01", "--to", "Feb 2027").stdout
    assert "Only the days from 2027-01-01 to 2027-02-28 are compared." in text
    assert "In this range, there are neither credits" in text


@pytest.mark.parametrize(
    ("last", "problem"), [("2026-10", "ends on 2026-10-31, before it begins"), ("2026-13", "is not a date")]
)
def test_a_reversed_or_unreadable_range_is_refused(tmp_path: Path, last: str, problem: str) -> None:
    result = what_if(tmp_path, month_with_outage(), EXACT, "--from", "2026-11", "--to", last)
    assert (result.exit_code, problem in result.stderr) == (2, True)


def test_a_spreadsheet_gets_the_same_rows(tmp_path: Path) -> None:
    story = month_with_outage()
    (row,) = csv.DictReader(what_if(tmp_path, story, EXACT, "--csv").stdout.splitlines())
    assert row == {
        name: str(value) for name, value in rows(what_if(tmp_path, story, EXACT, "--json"))[0].items()
    }


def test_a_history_without_credits_says_so(tmp_path: Path) -> None:
    story = november()
    close_month(story)
    assert "neither credits nor missed deadlines" in what_if(tmp_path, story, EXACT).stdout


@pytest.mark.slow
def test_partitions_and_both_replays_share_the_cores() -> None:
    stories = []
    for account in ("A-1", "A-2"):
        story = Story().at("2026-11-01 00:00")
        story.record(started(f"S-{account}", account))
        story.observe("2026-11-01 00:00", "2026-12-01 00:00", OUTAGE)
        close_month(story)
        stories.append(story)
    journal = JournalInMemory([story.entries for story in stories])
    terms = TermsVersion("exact", date.min, EXACT, -1)
    found, _ = compare_terms(journal, terms, DateRange(), ReplayProgress(), processes=3)
    assert [(each.account, each.before, each.after) for each in found] == [
        (account, Figures(658), Figures(411)) for account in ("A-1", "A-2")
    ]


def test_a_mistake_in_the_terms_is_named_with_its_line(tmp_path: Path) -> None:
    file = tmp_path / "terms.yaml"
    file.write_text("version: new\nterms:\n  zone: Europe/Zurich\n  uptime:\n    target_percent: most\n")
    result = CliRunner().invoke(app, ["what-if", str(file)])
    assert isinstance(result.exception, OperatorError)
    assert f"{file}:5: terms.uptime.target_percent: 'most' is not a percentage" in str(result.exception)


@pytest.mark.parametrize("zone", ["Europe/Berlin", "Europe/Nowhere"])
def test_terms_that_could_not_be_published_are_refused(tmp_path: Path, zone: str) -> None:
    result = what_if(tmp_path, month_with_outage(), terms_with(zone=zone))
    assert isinstance(result.exception, OperatorError)
    assert zone in str(result.exception)


def test_a_history_from_a_pipe_is_refused_because_it_is_read_several_times(tmp_path: Path) -> None:
    terms = tmp_path / "terms.json"
    terms.write_text(json.dumps({"terms": json.loads(encode(EXACT))}))
    reader, writer = os.pipe()
    os.close(writer)
    result = CliRunner().invoke(app, ["what-if", str(terms), f"/dev/fd/{reader}"])
    os.close(reader)
    assert result.exit_code == 2
    assert "use a file" in result.stderr


def test_an_invalid_line_of_the_history_is_named(tmp_path: Path) -> None:
    story = month_with_outage()
    story.entries.insert(1, b"torn")
    result = what_if(tmp_path, story, EXACT)
    assert isinstance(result.exception, OperatorError)
    assert "history.jsonl: line 2: " in str(result.exception)
