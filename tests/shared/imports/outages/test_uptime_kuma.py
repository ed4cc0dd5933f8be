"""The manual's query for Uptime Kuma, run on SQLite and imported."""

import re
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from tests.shared.kit.outage_tables import problems, spans

MANUAL = Path(__file__).parents[4] / "docs" / "how-to" / "import-outages.md"
STATUSES = "dupm"
"""Down, up, pending and maintenance, in the order of Kuma's numbers."""
IMPORTANT = {*STATUSES, "ud", "du", "pd", "um", "dm", "mu", "md"}
"""The first heartbeat, and the changes that `Monitor.isImportantBeat` marks in Kuma 2.5."""


def export(beats, pruned_before="00:00"):
    """The CSV for a heartbeat every hour of 4 March; a space is an hour without one. Kuma 2 prunes those that
    are not important."""
    with closing(sqlite3.connect(":memory:")) as database:
        database.executescript("""
            create table monitor (id integer primary key, name text, interval integer);
            create table heartbeat (monitor_id, important boolean, status smallint, time datetime, msg text);
            insert into monitor values (1, 'Shop', 3600), (2, 'Mail', 3600);
        """)
        for monitor, letters in ((1, beats), (2, "u" * 24)):
            for hour, letter in enumerate(letters):
                important = letters[: hour + 1].replace(" ", "")[-2:] in IMPORTANT
                if letter != " " and (important or f"{hour:02}:00" >= pruned_before):
                    row = monitor, important, STATUSES.index(letter), f"2026-03-04 {hour:02}:00:07.120"
                    database.execute("insert into heartbeat values (?, ?, ?, ?, 'text')", row)
        rows = database.execute(re.search(r"```sql\n(.*?)```", MANUAL.read_text(), re.S)[1])
        return "\n".join(",".join(map(str, row)) for row in [[one[0] for one in rows.description], *rows])


def hours(text, state):
    """The shop's spans that end on 4 March."""
    found = (one for one in spans(text, state) if one[0] == "shop" and one[2] < "2026-03-05")
    return [(int(start[11:13]), int(end[11:13])) for _, start, end in found]


@pytest.mark.parametrize(
    ("beats", "down", "unmeasured"),
    [
        ("uddpuuuduu", [(1, 3), (7, 8)], [(3, 4)]),
        ("umpuupmuu", [], [(1, 3), (5, 7)]),
        ("udd     uu", [(1, 2)], [(2, 8)]),
        ("uddd", [(1, 3)], []),
        ("uud     uu", [], [(2, 8)]),
    ],
    ids=["up after pending", "maintenance", "paused while down", "paused for good", "paused at once"],
)
def test_the_query_has_every_change(beats, down, unmeasured):
    assert (hours(export(beats), "down"), hours(export(beats), "unmeasured")) == (down, unmeasured)


def test_pruned_heartbeats_are_no_pause():
    text = export("uuuuddddduuuuuuu", pruned_before="13:00")
    assert (hours(text, "down"), hours(text, "unmeasured")) == ([(4, 9)], [])


@pytest.mark.parametrize("beats", ["udpuuuduuuuu", "udpuuuuuuuuu"])
def test_an_outage_whose_end_was_pruned_is_refused(beats):
    (message,) = problems(export(beats, pruned_before="09:00"))
    assert message.startswith("line 4: an 'up' is missing between this 'down' and line 5")
