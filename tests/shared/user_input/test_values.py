"""Values are read as people write them, and never guessed."""

from contextlib import suppress
from datetime import date
from decimal import Decimal

import pytest
from babel.dates import format_date
from babel.numbers import format_currency
from hypothesis import given, settings
from hypothesis import strategies as st

from garant.time import HOUR, MINUTE, SECOND, format_instant
from shared.user_input.addresses import read_addresses
from shared.user_input.countries import country_names, read_country
from shared.user_input.dates import find_date_order, read_date, read_moment
from shared.user_input.durations import read_duration
from shared.user_input.errors import AmbiguousValue, UnreadableValue
from shared.user_input.numbers import (
    find_currency,
    find_decimal_mark,
    read_amount,
    read_currency,
    read_percent,
    read_whole_number,
)
from shared.user_input.urls import read_url
from shared.user_input.words import matches, nearest, read_choice, read_language

ZURICH = "Europe/Zurich"
LOCALES = ("de_CH", "de_DE", "de_AT", "fr_CH", "fr_FR", "it_CH", "it_IT", "en_GB", "en_US")
seeded = settings(derandomize=True, deadline=None, max_examples=200)


def refused(read, *texts):
    for text in texts:
        with pytest.raises(UnreadableValue):
            pytest.fail(f"{text!r} was read as {read(text)!r}")


def readings(read, text):
    with pytest.raises(AmbiguousValue) as caught:
        read(text)
    assert all(one in str(caught.value) for one in caught.value.readings)
    return caught.value.readings


def test_amounts():
    same = ["1200", "1'200.–", "1’200.00", "1 200,00", "1,200.00", "1.200,00", "Fr. 1200.--", "1200,-"]
    same += ["CHF1200", "1200 Franken", "１２００", "\u202a1200\u202c", "1200.0000", "1`200", "1.20000E+03"]
    assert {read_amount(one, "CHF") for one in same} == {1200_00}
    assert [read_amount(one) for one in ("28,800.00", "1,200,000", ",5", "(3)")] == [
        28800_00,
        1200000_00,
        50,
        -300,
    ]
    others = (
        "",
        "-",
        ".",
        "1,2,3",
        "12 34",
        "1.200.00",
        "0.125",
        "1.2E+03",
        "NaN",
        "10²",
        "1½",
        "12 Fr 500",
        "5k",
    )
    refused(lambda text: read_amount(text, "CHF"), *others, "€20", "20 SEK", "20%", "9" * 17)
    refused(read_amount, "CHF 20")


@seeded
@given(st.integers(-(10**10), 10**10), st.sampled_from(LOCALES), st.sampled_from(["CHF", "EUR"]))
def test_amounts_are_read_as_each_country_prints_them(cents, locale, currency):
    text = format_currency(Decimal(cents) / 100, currency, locale=locale)
    assert (read_amount(text, currency), find_currency(text)) == (cents, currency)


def test_a_thousand_or_one_is_decided_by_the_column_or_not_at_all():
    assert readings(read_amount, "1,000") == ("1000", "1.00")
    assert readings(read_whole_number, "1.500") == ("1500", "1.50")
    assert find_decimal_mark(["1,000", "12", "CHF 99.50"]) == "."
    assert find_decimal_mark(["1.000", "1.200.000"]) == ","
    assert find_decimal_mark(["1,000", "1'200"]) is find_decimal_mark(["1,50", "2.50"]) is None
    assert read_amount("1,000", decimal_mark=".") == read_amount("1.000", decimal_mark=",") == 1000_00
    assert readings(lambda text: read_amount(text, decimal_mark=","), "1,000") == ("1000", "1.00")


def test_percentages_whole_numbers_and_currencies():
    assert [str(read_percent(one)) for one in ("99,5 %", "99.999", "99,950%", "80 Prozent")] == [
        *("99.5", "99.999", "99.950", "80")
    ]
    assert read_percent("99,999", decimal_mark=".") == Decimal("99.999")
    assert [read_whole_number(one) for one in ("12", "12.0", "10'000")] == [12, 12, 10_000]
    assert [read_currency(one) for one in ("chf", "Fr.", "€", "Euro", "sek")] == [
        "CHF",
        "CHF",
        "EUR",
        "EUR",
        "SEK",
    ]
    refused(read_whole_number, "1,5", "1_000", "٣")
    refused(read_currency, "CFH", "")


def test_dates():
    same = ["2027-02-01", "2027/2/1", "20270201", "01.02.2027", "1. 2. 27", "1. Februar 2027", "1-Feb-27"]
    same += [
        "1er février 2027",
        "1º febbraio 2027",
        "Feb 1st, 2027",
        "Mo., 1. Feb. 2027",
        "2027-02-01 00:00:00",
    ]
    assert {read_date(one) for one in same} == {date(2027, 2, 1)}
    assert read_date("31/01/2027") == read_date("1/31/2027") == date(2027, 1, 31)
    assert read_date("03/03/2027") == date(2027, 3, 3)
    refused(
        read_date, "", "30.11.", "31.02.2027", "2.13.2027", "27-02-01", "Feb 2027", "9999-12-31", "1.2.207"
    )
    refused(read_date, "2027-02-01T23:00:00Z", "1 Foo 2027")
    with pytest.raises(UnreadableValue, match="stands for 2027-02-01"):
        read_date("46419")


@seeded
@given(
    st.dates(date(2000, 1, 1), date(2060, 1, 1)),
    st.sampled_from(LOCALES),
    st.sampled_from(["short", "medium", "long", "full"]),
)
def test_dates_are_read_as_each_country_prints_them(day, locale, width):
    order = "month-first" if locale == "en_US" else "day-first"
    assert read_date(format_date(day, width, locale=locale), order=order) == day


def test_day_or_month_first_is_decided_by_the_column_or_not_at_all():
    assert readings(read_date, "03/04/2027") == ("2027-03-04", "2027-04-03")
    assert readings(read_date, "31.12.99") == ("1999-12-31", "2099-12-31")
    assert find_date_order(["03/04/2027", "13/04/2027 10:00"]) == "day-first"
    assert find_date_order(["03/04/2027", "4/13/27"]) == "month-first"
    assert find_date_order(["03/04/2027", "31.12.2027"]) is find_date_order(["13/1/27", "1/13/27"]) is None


def moment(text):
    return format_instant(read_moment(text, ZURICH))


def test_moments():
    same = ["2026-07-01T12:30:00Z", "2026-07-01 14:30", "1.7.2026, 14.30 Uhr", "1 juillet 2026 à 14h30"]
    same += ["Jul 1, 2026 2:30 PM", "2026-07-01 08:30:00 -0400", "2026-07-01 14:30 CEST", "1782909000"]
    same += ["Wed, 01 Jul 2026 12:30:00 GMT", "2026-07-01T14:30:00.000+02:00", "2026-07-01 13:30 UTC+1"]
    assert {moment(one) for one in same} == {"2026-07-01T12:30:00.000Z"}
    assert moment("1.7.2026") == moment("2026-07-01 12 am") == "2026-06-30T22:00:00.000Z"
    assert moment("2026-07-01T12:30:00.123Z") == "2026-07-01T12:30:00.123Z"
    assert readings(moment, "2026-10-25 02:30") == ("2026-10-25 02:30+02:00", "2026-10-25 02:30+01:00")
    assert moment("2026-10-25 02:30+01:00") == moment("2026-10-25 02:30 CET") == "2026-10-25T01:30:00.000Z"
    assert readings(moment, "2026-07-01 14:30 CET") == ("2026-07-01 14:30+01:00", "2026-07-01 14:30+02:00")
    refused(moment, "1.7.2026 10:00-11:00", "2026-07-01 14:30-15:00")
    assert moment("2026-07-01 03:00-04:00") == "2026-07-01T07:00:00.000Z"
    assert readings(moment, "03/04/2026 10:00") == ("2026-03-04 10:00", "2026-04-03 10:00")
    refused(
        moment, "2026-03-29 02:30", "2026-07-01 25:00", "2026-07-01 14:30 PM", "2026-07-01 14:30 EST", "14:30"
    )


def test_durations():
    same = ["90", "1,5 h", "1.5h", "1h30", "1 h 30 min", "1:30", "01:30:00", "1½ Std.", "PT1H30M", "5400 s"]
    same += ["1 heure et 30 minutes", "1 hrs, 30 mins", "90 minuti", "90:00 min"]
    assert {read_duration(one, MINUTE) for one in same} == {90 * MINUTE}
    assert (
        read_duration("1 day, 2:00:03") == read_duration("1 Tag 2 Stunden 3 Sek.") == 26 * HOUR + 3 * SECOND
    )
    assert readings(read_duration, "1:30") == ("1 h 30 min", "1 min 30 s")
    assert readings(read_duration, "1,500 min") == ("1500 min", "1.50 min")
    refused(
        read_duration, "90", "", "h", "p", "-5 min", "1 month", "P1M", "1h 2h", "1h 75", "1-2 h", "1 h 1:30"
    )


def test_countries():
    assert {read_country(one) for one in ("ch", "CHE", "Schweiz", " suisse", "Svizzera", "C.H.")} == {"CH"}
    assert [read_country(one) for one in ("Oesterreich", "UK", "USA", "FL", "D")] == [
        "AT",
        "GB",
        "US",
        "LI",
        "DE",
    ]
    for language in ("de", "fr", "it", "en"):
        names = country_names(language)
        assert len(names) == 250  # ISO 3166, and Kosovo
        assert [read_country(name) for name in names.values()] == list(names)
    refused(read_country, "", "Sc hweizz", "EU", "XX", "Congo", "N/A", "n.a.", "n.c.")
    assert read_country("NA") == "NA"
    with pytest.raises(UnreadableValue, match="did you mean Schweiz"):
        read_country("Schweitz")


def test_urls():
    assert read_url("http://127.0.0.1:24080/health?x=1#top") == ("http", "127.0.0.1", 24080, "/health?x=1")
    assert read_url(" HTTPS://Straße.example/my page/%C3%A4ä") == (
        *("https", "xn--strae-oqa.example", None, "/my%20page/%C3%A4%C3%A4"),
    )
    assert read_url("shop.example:8443?x=1") == (None, "shop.example", 8443, "/?x=1")
    assert read_url("::1") == read_url("[::1]") == (None, "::1", None, "")
    refused(
        read_url, "", "http://127.0.0.1:24080 /health", "a b", "ftp://a", "http://a:70000", "http:/a", "a..b"
    )
    with pytest.raises(UnreadableValue, match="user name") as caught:
        read_url("https://eva:secret@shop.example/")
    assert "secret" not in str(caught.value)


def test_addresses():
    text = 'Müller, Eva <eva@Mueller.example>; "O\\"Neil, Tom" <tom@a.example>, mailto:info@a.example\n'
    assert read_addresses(
        text + "b@a.example c@a.example <c@a.example> d@a.example (Dora) INFO@a.example"
    ) == [
        ("Müller, Eva", "eva@mueller.example"),
        ('O"Neil, Tom', "tom@a.example"),
        *(("", f"{name}@a.example") for name in ("info", "b", "c")),
        ("Dora", "d@a.example"),
    ]
    assert [one.address for one in read_addresses("a@a.example <b@a.example>")] == [
        "a@a.example",
        "b@a.example",
    ]
    assert read_addresses(" ; ") == []
    refused(read_addresses, "Eva", "eva m@a.example", "Eva <eva@a.example", "a@a.example, Tom", "<>")


def test_words():
    assert all(matches(one, "Bäckerei Stoß") for one in ("backerei", "BAECKEREI", "ba\u0308ck", "stoss"))
    assert not matches("bockerei", "Bäckerei")
    assert all(matches(one, "Café Saint-Étienne") for one in ("saint etienne", "cafe saint-etienne"))
    assert read_choice("Jaehrlich.", {"month": ("monatlich",), "year": ("jährlich",)}) == "year"
    assert [read_language(one) for one in ("de-CH", "Français", "tedesco", "EN")] == ["de", "fr", "de", "en"]
    assert (nearest("thur", ("mon", "thu")), nearest("x", ("mon",))) == ("thu", None)
    refused(read_language, "es", "")


@pytest.mark.slow
@settings(seeded, max_examples=500)
@given(st.text("0123456789.,:'-+/ hTZdm@<>[]€²½\"()", max_size=30) | st.text(max_size=30))
def test_any_text_is_read_or_refused_with_a_message(text):
    readers = (read_amount, read_percent, read_whole_number, read_date, moment, read_duration, read_url)
    for read in (*readers, read_addresses, read_currency):
        with suppress(UnreadableValue):
            assert read(text) is not None
