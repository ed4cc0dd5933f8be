"""How pages write instants that are near, durations and money, in each language."""

from __future__ import annotations

from datetime import date
from decimal import Decimal

import pytest

from garant.choices import LANGUAGES, Language
from garant.time import DAY, HOUR, MINUTE, parse_instant
from shared.locales.locale import Locale, format_for_country, plural_form, read_translations

NOW = parse_instant("2026-11-24T12:00:00.000Z")
LOCALES = {language: Locale(language, {}) for language in LANGUAGES}


@pytest.mark.parametrize("language", LANGUAGES)
def test_every_language_has_the_same_keys(language: Language) -> None:
    keys = read_translations("shared", "locales", language).keys()
    assert keys == read_translations("shared", "locales", "en").keys()


@pytest.mark.parametrize(
    ("language", "distance_ms", "expected"),
    [
        ("en", 25 * MINUTE, "in 25 min"),
        ("en", -(26 * HOUR + 5 * MINUTE), "26 h ago"),
        ("de", -3 * DAY, "vor 3 Tagen"),
        ("fr", 3 * DAY, "dans 3 jours"),
        ("it", -HOUR - 10 * MINUTE, "1 h 10 min fa"),
        ("de", 30_000, "jetzt"),
    ],
)
def test_a_distance_says_which_way(language: Language, distance_ms: int, expected: str) -> None:
    assert LOCALES[language].distance(NOW + distance_ms, NOW).replace("\xa0", " ") == expected


@pytest.mark.parametrize(
    ("at", "expected"),
    [
        ("2026-11-24T08:05:00.000Z", "09:05"),
        ("2026-11-23T22:59:00.000Z", "gestern, 23:59"),
        ("2026-11-24T23:00:00.000Z", "morgen, 00:00"),
        ("2026-11-01T08:05:00.000Z", "1. Nov. 2026, 09:05"),
    ],
)
def test_a_recent_instant_is_as_short_as_can_be_understood(at: str, expected: str) -> None:
    written = LOCALES["de"].recent(parse_instant(at), NOW, "Europe/Zurich")
    assert written.replace("\xa0", " ") == expected


def test_money_is_written_as_in_switzerland() -> None:
    assert LOCALES["de"].money("1234567.05", "CHF") == "CHF\xa01’234’567.05"
    assert LOCALES["en"].money("-1234.50", "CHF") == "CHF\xa0−1,234.50"


def test_italian_articles_are_elided_before_numbers_that_begin_with_a_vowel() -> None:
    locale = Locale("it", {"days": "Il {day}, dal {day}", "share": "al {percent}"})
    said = [locale.text("days", day=locale.day_of_year(date(2027, 3, day))) for day in (1, 8, 11, 18)]
    said += [locale.markup("share", percent=locale.percent(one)) for one in ("80", "1,5", "100", "99.8")]
    assert "; ".join(said).replace("\xa0", " ") == (
        "Il 1º marzo, dal 1º marzo; L’8 marzo, dall’8 marzo; L’11 marzo, dall’11 marzo; "
        "Il 18 marzo, dal 18 marzo; all’80 %; all’1,5 %; al 100 %; al 99.8 %"
    )


@pytest.mark.parametrize(
    ("language", "months", "quarters"),
    [
        (
            "en",
            "January February March April May June July August September October November December",
            "Q1 Q2 Q3 Q4",
        ),
        (
            "de",
            "Januar Februar März April Mai Juni Juli August September Oktober November Dezember",
            "1._Quartal 2._Quartal 3._Quartal 4._Quartal",
        ),
        (
            "fr",
            "janvier février mars avril mai juin juillet août septembre octobre novembre décembre",
            "1er_trimestre 2e_trimestre 3e_trimestre 4e_trimestre",
        ),
        (
            "it",
            "gennaio febbraio marzo aprile maggio giugno luglio agosto settembre ottobre novembre dicembre",
            "1º_trimestre 2º_trimestre 3º_trimestre 4º_trimestre",
        ),
    ],
)
def test_no_update_of_babel_changes_the_names_on_stored_invoices(
    language: Language, months: str, quarters: str
) -> None:
    names = LOCALES[language].translations
    assert " ".join(names["months"]) == months
    assert " ".join(names["quarters"]).replace("\xa0", "_") == quarters


@pytest.mark.parametrize("language", LANGUAGES)
def test_only_french_has_the_singular_for_all_below_two(language: Language) -> None:
    numbers = ["0", "1.0", "1.5", "2", "1000000"]
    singular = [n for n in numbers if plural_form(Decimal(n), language) == "one"]
    assert singular == (["0", "1.0", "1.5"] if language == "fr" else ["1.0"])


def test_a_vendor_in_the_united_states_has_its_dates_times_and_dollars():
    english, day = Locale("en", {}), date(2026, 12, 1)
    afternoon = parse_instant("2026-12-01T20:05:10.000Z")

    def write(locale):
        parts = locale.instant(afternoon, "America/Chicago"), locale.day_of_year(day), locale.clock("00:30")
        return " | ".join([*parts, locale.money("-2500.00", "USD")]).replace("\u00a0", " ")

    before = write(english)
    format_for_country("US")

    assert write(english) == "Dec 1, 2026, 2:05:10 PM | December 1 | 12:30 AM | −$2,500.00"
    assert english.money("5.00", "CAD") == "CAD\u00a05.00"
    assert write(Locale("de", {})) == "1. Dez. 2026, 14:05:10 | 1. Dezember | 00:30 | −2.500,00 USD"
    of_issued_invoice = Locale("en", {}, is_swiss=False)
    assert write(of_issued_invoice) == before == "1 Dec 2026, 14:05:10 | 1 December | 00:30 | USD −2,500.00"


def test_a_time_zone_has_the_name_that_people_use():
    assert Locale("en", {}).name_zone("America/Chicago") == "Central Time"
    assert Locale("de", {}).name_zone("Europe/Berlin") == "Mitteleuropäische Zeit"
    assert Locale("en", {}).name_zone("UTC") == "UTC"
