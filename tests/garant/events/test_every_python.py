"""A history has the bytes that release 0.3.0 gave it on Python 3.11, whatever runs it.

Every expected value here comes from that release on that Python. One that changes with Python, msgspec or
tzdata is a change of the rules: make the code give the old bytes again.
"""

from __future__ import annotations

import json
import tomllib
import zoneinfo
from datetime import date
from hashlib import sha256
from importlib.metadata import version
from pathlib import Path

import pytest

from cli.audit.replay import replay_lines
from garant.events.codec import Undecodable, decode_entry_with_event, decode_event, encode_entry
from garant.time import format_instant, parse_instant
from garant.unicode14 import quote
from shared import calendar
from tests.garant.kit.mutations import replay_mutations

ROOT = Path(__file__).parents[3]
HOUR_24 = (ROOT / "tests/services/audit/golden/python314/hour-24.jsonl").read_bytes().splitlines()


def test_damaged_events_of_every_type_keep_their_bytes() -> None:
    """To see which differ, run mutations.py with the release and with this code."""
    lines = b"".join(one + b"\n" for seed in range(100) for one in replay_mutations(seed))
    assert sha256(lines).hexdigest() == "52348cf2159326adc4bbc0c91f7de6070046b0922694b9385752391aff05c40f"


def test_a_correction_until_hour_24_is_rejected() -> None:
    emitted = list(replay_lines(HOUR_24))
    assert json.loads(emitted[-1])["total"] == "2500.00"
    digest = sha256(b"".join(emitted)).hexdigest()
    assert digest == "a467d8f19521ae61fc68cf642a96fdd98479c0f6ed807c9fbe747db0ff4cd7ea"


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("0000-01-01T00:00:00.000Z", "year 0 is out of range"),
        ("2026-13-01T00:00:00.000Z", "month must be in 1..12"),
        ("2026-11-31T24:00:00.000Z", "day is out of range for month"),
        ("2026-11-10T24:00:00.000Z", "hour must be in 0..23"),
        ("2026-11-10T00:60:00.000Z", "minute must be in 0..59"),
        ("2026-11-10T00:00:60.000Z", "second must be in 0..59"),
        ("2026-11-10T00:00:00.12xZ", "Invalid isoformat string: '2026-11-10T00:00:00.12x'"),
    ],
)
def test_a_wrong_instant_is_refused_in_these_words(text: str, words: str) -> None:
    with pytest.raises(ValueError, match="is not an instant") as refused:
        parse_instant(text)
    assert str(refused.value) == f"'{text}' is not an instant: {words}"


@pytest.mark.parametrize(("written", "read"), [("+01", "000"), ("12Z", "120")])
def test_odd_decimals_that_histories_may_hold_stay_valid(written: str, read: str) -> None:
    assert format_instant(parse_instant(f"2026-11-10T20:00:00.{written}Z")) == f"2026-11-10T20:00:00.{read}Z"


@pytest.mark.slow
def test_every_character_is_quoted_as_in_unicode_14() -> None:
    blocks = ("".join(map(chr, range(start, start + 256))) for start in range(0, 0x110000, 256))
    digest = sha256("".join(map(quote, blocks)).encode()).hexdigest()
    assert digest == "6ad8aa089c06ce261740b991187ad78df1eae9487fcdcf9b779e0f3ae0ac52c7"


@pytest.mark.parametrize("escaped", [True, False])
def test_terms_may_have_a_new_character_in_a_name_but_not_in_a_number_or_zone(escaped: bool) -> None:
    def written(old: str, new: str) -> bytes:
        return json.dumps(
            json.loads(HOUR_24[0].decode().replace(old, new))["event"], ensure_ascii=escaped
        ).encode()

    assert decode_event(written('"t1"', '"\U00011f59"')).version == "\U00011f59"
    number = written('"25"', '"2\U00011f59"')
    assert decode_entry_with_event(encode_entry(0, number)) is None
    with pytest.raises(Undecodable, match=r"^Invalid decimal string - at `\$.terms.uptime.credit.tiers\[1\]"):
        decode_event(number)
    [rejected] = replay_lines(
        [b'{"recorded_at":"2026-09-30T00:00:00Z","event":%b}' % written("UTC", "\u2ffc")]
    )
    assert json.loads(rejected)["reason"].startswith("'\\u2ffc' is not a time zone")


@pytest.mark.parametrize("name", ["msgspec", "tzdata"])
def test_a_library_that_reaches_the_bytes_is_pinned_as_it_is_locked_and_installed(name: str) -> None:
    locked = {one["name"]: one for one in tomllib.loads((ROOT / "uv.lock").read_text())["package"]}
    assert locked[name]["version"] == version(name)
    assert {"name": name, "specifier": f"=={version(name)}"} in locked["garant"]["metadata"]["requires-dist"]
    assert f'"{name}=={version(name)}",' in (ROOT / "pyproject.toml").read_text()


def test_days_begin_as_the_pinned_zones_say() -> None:
    days = [date(year, month, 1) for year in (1970, 2026, 2027, 2040, 2099) for month in (1, 4, 7, 11)]
    starts = [calendar.day_start(day, zone) for zone in calendar.list_zones() for day in days]
    digest = sha256(str(starts).encode()).hexdigest()
    assert digest == "cbf427a7305b6e599ed8099c15a5bbd88d5b53a4c732e3b75d5eb32a7c8dbdf3"
    assert calendar.tzdata_version() == version("tzdata")


def test_the_zones_of_the_machine_are_not_read(tmp_path: Path) -> None:
    for name in "Japan", "Local":
        (tmp_path / name).write_bytes(b"no zone")
    zoneinfo.reset_tzpath([str(tmp_path)])
    try:
        assert calendar.zone.__wrapped__("Japan").key == "Japan"
        with pytest.raises(calendar.UnknownZone):
            calendar.zone("Local")
    finally:
        zoneinfo.reset_tzpath()
