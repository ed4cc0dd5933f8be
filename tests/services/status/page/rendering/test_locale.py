"""The translations have the same texts in each language, written as in Switzerland."""

from __future__ import annotations

import re
from datetime import date
from importlib.resources import files
from string import Formatter

import pytest

from garant.choices import LANGUAGES, Language
from services.status.page.rendering.locale import LOCALES, read_translations
from tests.services.status.kit.sites import DAY, HOUR, MINUTE, ms

SOURCES = "\n".join(
    file.read_text()
    for folder in (
        "rendering",
        "rendering.templates",
        "subscribers",
        "subscribers.webhooks",
        "incidents",
        "history",
    )
    for file in files(f"services.status.page.{folder}").iterdir()
    if file.name.endswith((".py", ".html"))
)


def fields(text: str) -> set[str]:
    return {name for _, name, _, _ in Formatter().parse(text) if name}


@pytest.mark.parametrize("language", LANGUAGES)
def test_every_language_has_the_same_texts_with_the_same_values_in_them(language: Language) -> None:
    translations, english = read_translations(language), read_translations("en")
    assert translations.keys() == english.keys()
    for key, text in english.items():
        translated = translations[key]
        assert type(translated) is type(text), key
        assert len(translated) == len(text) if isinstance(text, list) else fields(translated) == fields(text)
        assert not re.search("['<>&]", "".join(translated)), key  # no typewriter apostrophe, no markup


def test_every_translation_is_used() -> None:
    quoted = set(re.findall(r"""["']([a-z_0-9]+)["']""", SOURCES))
    beginnings = tuple(re.findall(r"""["']([a-z_]+_)(?:\{|" ~)""", SOURCES))
    unused = [
        key
        for key in read_translations("en")
        if key not in quoted
        and re.sub(r"_(one|many)$", "", key) not in quoted
        and not key.startswith(beginnings)
        and not key.endswith("_so_far")
    ]
    assert unused == []


def test_german_and_quotes_are_swiss() -> None:
    assert "ß" not in str(read_translations("de"))
    assert not re.search("[„“”]", "".join(str(read_translations(one)) for one in LANGUAGES))


@pytest.mark.parametrize(
    ("language", "instant", "day", "percent"),
    [
        ("fr", "1er nov. 2026, 14:05:09", "mardi 1er décembre 2026", "99.950 %"),
        ("de", "1. Nov. 2026, 14:05:09", "Dienstag, 1. Dezember 2026", "99.950 %"),
        ("it", "1º nov. 2026, 14:05:09", "martedì 1º dicembre 2026", "99.950 %"),
        ("en", "1 Nov 2026, 14:05:09", "Tuesday, 1 December 2026", "99.950%"),
    ],
)
def test_dates_times_and_percentages(language: Language, instant: str, day: str, percent: str) -> None:
    locale = LOCALES[language]
    written = [
        locale.instant(ms("2026-11-01T13:05:09"), "Europe/Zurich"),
        locale.weekday_and_day(date(2026, 12, 1)),
        locale.percent("99.950"),
    ]
    assert [text.replace("\xa0", " ") for text in written] == [instant, day, percent]


def test_the_hour_that_autumn_has_twice_is_told_apart() -> None:
    instants = [LOCALES["en"].instant(ms(f"2026-10-25T0{hour}:30:00"), "Europe/Zurich") for hour in (0, 1)]
    assert [one.replace("\xa0", " ") for one in instants] == [
        "25 Oct 2026, 02:30 (UTC+2)",
        "25 Oct 2026, 02:30 (UTC+1)",
    ]


@pytest.mark.parametrize(
    ("duration_ms", "expected"),
    [
        (0, "–"),
        (1, "1 s"),
        (59_999, "59 s"),
        (MINUTE, "1 min"),
        (HOUR + 90_000, "1 h 1 min 30 s"),
        (DAY, "1 jour"),
        (3 * DAY + 2 * HOUR + MINUTE, "3 jours 2 h 1 min"),
    ],
)
def test_durations_are_rounded_down_to_the_second(duration_ms: int, expected: str) -> None:
    assert LOCALES["fr"].duration(duration_ms).replace("\xa0", " ") == expected
