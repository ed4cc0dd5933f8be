"""What people type into forms, and what they are told where it cannot be used."""

from __future__ import annotations

from datetime import date

import pytest

from garant.client import RequestRefused, ServiceAway
from garant.time import format_instant
from services.console.rendering import read_locale
from shared.pages.forms import Form

GERMAN = read_locale("de", "layout")


def form(**values: str) -> Form:
    return Form(values, GERMAN)


@pytest.mark.parametrize(
    ("typed", "amount"),
    [("1234.5", "1234.50"), ("1’234.50", "1234.50"), ("1 234,5", "1234.50"), ("-3", "-3.00"), ("0", "0.00")],
)
def test_amounts_are_understood_as_people_write_them(typed: str, amount: str) -> None:
    assert form(amount=typed).amount("amount") == amount


@pytest.mark.parametrize(
    "typed", ["", "abc", "1.234", "1e9999", "NaN", "Infinity", "1'000'000'000'000'000'000"]
)
def test_other_amounts_are_refused_beside_the_field(typed: str) -> None:
    sent = form(amount=typed)
    assert sent.amount("amount") is None
    assert sent.errors.keys() == {"amount"}


def test_each_field_has_a_message_in_the_person_s_language() -> None:
    sent = form(text=" ", long="ab", minutes="0", day="30.11.", kind="x")
    assert (sent.text("text"), sent.number("minutes", 1, 600), sent.day("day")) == ("", None, None)
    assert sent.choice("kind", ("bug", "account")) is None
    sent.text("long", most=1)

    assert sent.errors == {
        "text": "Bitte ausfüllen.",
        "long": "Bitte höchstens 1 Zeichen.",
        "minutes": "Bitte eine ganze Zahl von 1 bis 600.",
        "day": "Geben Sie ein Datum wie 2026-11-30 ein.",
        "kind": "Bitte wählen.",
    }


def test_the_hour_that_autumn_has_twice_stays_the_one_that_was_filled_in() -> None:
    def read(typed: str) -> str:
        sent = form(at=typed, at_exact="2025-10-26T01:10:00.500Z")
        return format_instant(sent.moment("at", "Europe/Zurich") or 0)

    assert read("2025-10-26T02:10") == read("2025-10-26T02:10:00") == "2025-10-26T01:10:00.500Z"
    assert read("2025-10-26T02:11") == "2025-10-26T00:11:00.000Z"


def test_what_can_be_used_has_no_message() -> None:
    sent = form(text=" a\r\nb ", minutes="600", day="2026-11-30", kind="bug", key="k")
    values = (
        sent.text("text"),
        sent.number("minutes", 1, 600),
        sent.day("day"),
        sent.choice("kind", ("bug",)),
    )
    assert values == ("a\nb", 600, date(2026, 11, 30), "bug")
    assert (sent.errors, sent.key) == ({}, "k")


def test_what_a_service_refuses_stands_beside_its_field_or_above_the_form() -> None:
    sent = form(price="1")
    with sent.sending():
        raise RequestRefused("price: too low", "billing", 422, {"price": "too low", "other": "hidden"})
    assert sent.errors == {"price": "too low"}

    sent = form(price="1")
    with sent.sending():
        raise RequestRefused("Bruno did that at 14:05", "billing", 409)
    assert sent.errors == {"": "Bruno did that at 14:05"}
    with pytest.raises(ServiceAway), sent.sending():
        raise ServiceAway("no answer", "billing")


def test_what_can_mean_two_things_is_refused_with_both() -> None:
    sent = form(price="1,000", hours="1.000", day="03/04/2027")
    assert (sent.amount("price"), sent.number("hours", 1, 9_999), sent.day("day")) == (None, None, None)
    assert "«1,000» kann 1000 oder 1.00 bedeuten" in sent.errors["price"]
    assert "1000 oder 1.00" in sent.errors["hours"]
    assert "2027-03-04 oder 2027-04-03" in sent.errors["day"]


def test_every_kind_of_value_has_its_own_message() -> None:
    sent = form(a="x y", b="x y", c="x y", d="x y", e="x y", f="x y", g="5 €", h="2026-03-29T02:30")
    values: list[object] = [
        sent.decimal("a"),
        sent.percent("b"),
        sent.duration("c", 1),
        sent.country("d"),
        sent.url("e"),
    ]
    values += [sent.addresses("f"), sent.amount("g", "CHF"), sent.moment("h", "Europe/Zurich")]
    assert values == [None] * 8
    assert len(set(sent.errors.values())) == 8


def test_a_pasted_line_loses_its_tabs_and_invisible_characters() -> None:
    sent = form(name=" Müller\tAG\u00a0 Bern\u200b\n", account="\u200balpine\t")
    assert (sent.line("name"), sent.id("account"), sent.errors) == ("Müller AG Bern", "alpine", {})


@pytest.mark.parametrize(("confirmed", "is_refused"), [("", True), ("12", True), ("120", False)])
def test_a_confirmation_counts_only_for_the_value_that_was_asked_about(
    confirmed: str, is_refused: bool
) -> None:
    sent = form(price_confirmed=confirmed)
    sent.ask("price", "120", "form_amount")
    assert (sent.questions, "price" in sent.errors) == ({"price": "120"}, is_refused)
