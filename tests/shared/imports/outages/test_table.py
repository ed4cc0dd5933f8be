"""Tables of outages as people and monitors write them, and everything that can be wrong with one."""

from __future__ import annotations

import pytest

from garant.time import parse_instant
from shared.imports.outages.period import read_period_end, read_zone
from shared.imports.outages.problems import MESSAGES
from shared.locales.locale import read_translations
from tests.shared.kit.outage_tables import OUTAGE, PERIOD, problems, read, spans

ROW = "shop,2026-03-04 09:00,2026-03-04 10:30"


@pytest.mark.parametrize(
    ("text", "options"),
    [
        (f"target,start,end\n{ROW}\n{ROW}", {}),
        ("Server;Beginn;Dauer\nwebshop mueller;4.3.2026 10:00;1,5 h", {"zone": "Europe/Zurich"}),
        ("Host,From,Duration (min)\nshop.example,2026-03-04T10:00:00+01:00,90", {"zone": None}),
        ("Datum;von;bis\n04.03.2026;09:00;10:30", {"named": ["shop"]}),
        ("monitor,start (UTC),duration\nOld,2026-03-04 09:00,1:30:00", {"zone": None, "named": ["Old=shop"]}),
        (
            "Event,Monitor,Monitor URL,Date-Time,Reason,Duration,Duration (in mins.)\n"
            'Up,shop,https://shop.example,2026-03-04 10:30:00,OK,"9 hrs, 0 mins",540\n'
            'Down,shop,https://shop.example,2026-03-04 09:00:00,Connection Timeout,"1 hrs, 29 mins",89\n'
            'Started,shop,https://shop.example,2025-06-01 08:00:00,Started,"0 hrs, 0 mins",0',
            {},
        ),
        (
            "Event,Monitor,Date-Time,Duration,Duration (in mins.)\n"
            'Down,shop,2026-03-04 09:00,"1 hrs, 30 mins",90',
            {},
        ),
        (
            "status,timefrom,timeto\nup,1700000000,1772614800\ndown,1772614800,1772620200",
            {"zone": None, "named": ["shop"]},
        ),
        (
            "name,status,time,msg,duration\nshop,1,2026-02-01 00:00:00.000,200 - OK,0\n"
            "shop,0.0,2026-03-04 09:00:00.000,timeout,60\nshop,1,2026-03-04 10:30:00.000,200 - OK,60",
            {},
        ),
    ],
    ids=["ours", "german", "offset", "times", "renamed", "uptimerobot", "downs-only", "pingdom", "kuma"],
)
def test_the_same_outage_is_read_from_each_kind_of_table(text, options):
    assert spans(text, **options) == [OUTAGE]
    assert spans(text, "up", **options) == [
        ("shop", "2026-01-01T00:00:00.000Z", OUTAGE[1]),
        ("shop", OUTAGE[2], "2026-12-01T00:00:00.000Z"),
    ]


def test_targets_without_outages_are_named_by_a_row_or_an_option():
    whole = ("mail", "2026-01-01T00:00:00.000Z", "2026-12-01T00:00:00.000Z")
    assert whole in spans(f"target,start,end\n{ROW}\nmail,,", "up")
    assert whole in spans(f"target,start,end\n{ROW}", "up", named=["Mail"])
    assert spans("target,start,end\n", "up", named=["mail"]) == [whole]


def test_a_paused_monitor_has_measured_nothing():
    log = "monitor,event,time\nshop,Paused,2026-03-04 09:00\nshop,Up,2026-03-04 10:30"
    assert (spans(log, "unmeasured"), spans(log)) == ([OUTAGE], [])


def log_of(rows):
    """A log of 4 March from rows like "09:00 down"."""
    return "monitor,time,state\n" + "".join(f"shop,2026-03-04 {row.replace(' ', ',')}\n" for row in rows)


def test_overlapping_outages_are_one_and_overrule_unmeasured_time():
    rows = ["09:30,10:30,down,", "09:00,10:00,down,disk", "09:40,09:50,down,ping", "08:00,11:00,paused,"]
    text = "target,date,from,to,state,reason\n" + "".join(f"shop,2026-03-04,{row}\n" for row in rows)
    assert spans(text) == [OUTAGE]
    assert [one.reason or one.state for one in read(text).spans][1:4] == ["unmeasured", "disk", "unmeasured"]


def test_an_up_of_one_monitor_does_not_end_the_outage_that_another_sees():
    log = log_of(["09:00 down", "10:30 up"]) + "Ping,2026-03-04 09:20,down\nPing,2026-03-04 09:25,up"
    assert spans(log, named=["Ping=shop"]) == [OUTAGE]


def test_a_new_monitor_takes_over_from_one_that_was_paused():
    log = log_of(["10:30 up"]) + "Old,2026-03-04 09:00,paused"
    assert spans(log, "unmeasured", named=["Old=shop"]) == [OUTAGE]


def heartbeats(minutes):
    return [f"{one // 60:02}:{one % 60:02} {'down' if 540 <= one < 630 else 'up'}" for one in minutes]


@pytest.mark.parametrize(
    "rows",
    [
        heartbeats(range(500, 700)),
        heartbeats(range(0, 900, 30)),
        heartbeats([*range(500, 545), *range(620, 700)]),
        ["09:00 down", "09:00 down", "09:01 down", "10:30 up"],
    ],
    ids=["every minute", "every half hour", "monitor restarted", "confirmed"],
)
def test_a_log_may_repeat_a_down_while_the_outage_lasts(rows):
    assert spans(log_of(rows)) == spans(log_of(rows[::-1])) == [OUTAGE]


@pytest.mark.parametrize(
    ("log", "line", "words"),
    [
        (log_of(["00:00 up", "09:00 down", "09:40 down", "09:45 up"]), 3, "this 'down' and line 4"),
        (log_of([*heartbeats(range(530, 541)), "20:00 down", "20:01 up"]), 12, "this 'down' and line 13"),
        (
            "name,event,time,duration\nshop,down,2026-03-04 09:00,5 min\nshop,up,2026-06-10 14:05,",
            2,
            "this 'down' and line 3",
        ),
        (log_of(["00:00 up", "09:00 down"]), 3, "no 'up' follows"),
        (log_of(["09:00 down", "09:00 up"]), 3, "line 2 has another state"),
    ],
)
def test_a_log_that_does_not_say_when_an_outage_ended_is_refused(log, line, words):
    (message,) = problems(log)
    assert message.startswith(f"line {line}: ")
    assert words in message


def test_an_outage_may_go_on_at_the_end_of_the_period():
    for rows in ("shop,2026-11-30 22:00,down", "shop,2026-11-01 22:00,down\nshop,2026-12-01 00:00,up"):
        assert [end for _, _, end in spans(log_of(["00:00 up"]) + rows)] == ["2026-12-01T00:00:00.000Z"]


def test_the_order_of_day_and_month_follows_from_any_cell_and_is_never_guessed():
    rows = "target,start,duration\nshop,03/04/2026 09:00,90 min\n"
    assert spans(f"{rows}shop,03/25/2026 09:00,5 min")[0] == OUTAGE
    (message,) = problems(rows)
    assert "2026-03-04 09:00 or 2026-04-03 09:00" in message


def test_reasons_are_kept_in_one_line_and_other_columns_are_named():
    found = read(f'target,start,end,root cause,ticket\n{ROW},"disk\nfull",T-1')
    assert [one.reason for one in found.spans] == ["", "disk full", ""]
    assert found.ignored_columns == ("ticket",)


def test_everything_that_is_wrong_is_named_at_once():
    rows = [
        ROW,
        "shopp,2026-03-05 09:00,2026-03-05 10:00",
        "shop,2026-04-02 10:00,2026-04-01 10:00",
        "shop,2025-12-31 23:00,2026-01-01 01:00",
        "shop,2026-05-01 10:00,",
        "shop,2026-06-01,2026-06-02 10:00",
        "shop,2026-10-25 02:30,2026-10-25 04:00",
        ",2026-07-01 10:00,2026-07-01 11:00",
        "shop,2026-08-01 10:00,2026-08-01 11:00,disk,full",
    ]
    found = problems("\n".join(["target,start,end", *rows]), zone="Europe/Zurich")
    expected = ["if it is shop", "ends before", "observed period", "neither end"]
    expected += ["no time of day", "02:30+02:00 or 2026-10-25 02:30+01:00", "target is missing", "more cells"]
    assert len(found) == len(expected)
    for line, (message, words) in enumerate(zip(found, expected, strict=True), 3):
        assert message.startswith(f"line {line}: ")
        assert words in message


@pytest.mark.parametrize(
    ("text", "options", "words"),
    [
        (f"target,start,end\n{ROW}\n{ROW}", {"zone": None}, "names no time zone"),
        ("target,start,duration\nshop,2026-03-04 09:00,90", {}, "not a duration"),
        ("target,status,start,duration\nshop,1,2026-03-04 09:00,5 min", {}, "is none of up, down"),
        ("start,end\n2026-03-04 09:00,2026-03-04 10:30", {"named": ["shop", "mail"]}, "no column target"),
        (log_of(["00:00 up", "09:00 ", "10:30 up"]), {}, "line 3: state: "),
        ("target,end\nshop,2026-03-04 10:30", {}, "no column start"),
        ("target,start,end\n", {}, "no rows"),
        ("target,start,end\n", {"named": ["shopp"]}, "did you mean shop?"),
        ("", {}, "is empty"),
    ],
)
def test_nothing_is_guessed(text, options, words):
    (message,) = problems(text, **options)
    assert words in message


def test_a_date_as_the_end_of_the_period_includes_its_day():
    now = parse_instant("2026-12-10T09:00:00Z")
    ends = [read_period_end(text, read_zone("utc"), now) for text in ("30.11.2026", "2026-12-01 00:00")]
    assert ends == [PERIOD[1], PERIOD[1]]
    assert read_period_end("2026-12-10", "UTC", now) == now


def test_the_console_has_a_text_for_each_problem():
    texts = read_translations("services.console", "templates/targets", "en")
    assert {f"problem_{kind}" for kind in MESSAGES if kind != "value"} <= texts.keys()


@pytest.mark.parametrize(
    "rows",
    [
        "shop,2026-06-10 13:59,pending\nshop,2026-06-10 14:00,down\nshop,2026-06-10 14:05,up",
        "shop,2026-06-10 13:59,maintenance\nshop,2026-06-10 14:05,up",
        "Ping,2026-06-10 14:00,up",
        "".join(f"shop,2026-03-0{day} 09:00,down\n" for day in "567") + "shop,2026-03-07 09:05,up",
    ],
    ids=["pending", "maintenance", "another monitor", "every day"],
)
def test_an_outage_of_days_needs_an_up_of_its_own_monitor(rows):
    found = problems(log_of(["00:00 up", "09:00 down"]) + rows, named=["Ping=shop"])
    assert found[0].startswith("line 3: an 'up' is missing between this 'down' and line 4")


@pytest.mark.parametrize(("earlier", "end"), [("up", OUTAGE[2]), ("down", "2026-06-04T09:00:00.000Z")])
def test_an_up_under_another_name_ends_an_outage_unless_it_ends_one_of_its_own(earlier, end):
    rows = f"Old,2026-03-04 09:00,{earlier}\nOld,2026-03-04 10:30,up\nshop,2026-06-04 09:00,up"
    assert spans(log_of(["09:00 down"]) + rows, named=["Old=shop"]) == [(*OUTAGE[:2], end)]
