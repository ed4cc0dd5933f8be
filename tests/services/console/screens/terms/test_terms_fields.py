"""The terms as the fields of a form, and back."""

from __future__ import annotations

from random import Random
from typing import Any

import msgspec
import pytest

from garant.terms import BUILT_IN, Terms
from services.console.rendering import read_locale
from services.console.screens.terms.controls import CONTROLS
from services.console.screens.terms.findings import check_open_part, show_mistakes
from services.console.screens.terms.plan_switch import go_to_other_part
from services.console.screens.terms.terms_fields import read_terms, write_fields
from shared.pages.forms import Form
from shared.terms.drafts.draft_json import Mistake
from shared.terms.drafts.shapes import SHAPES
from tests.services.console.kit.random_terms import random_terms


def terms(**support: Any) -> dict[str, Any]:
    found: dict[str, Any] = msgspec.to_builtins(BUILT_IN)
    found["support"] |= support
    return found


def read(fields: dict[str, str]) -> tuple[dict[str, Any], dict[str, str]]:
    form = Form(fields, read_locale("en", "terms"))
    return read_terms(form, "Europe/Zurich"), form.errors


@pytest.mark.parametrize("minutes", [540, 500, 1_440])
def test_what_is_not_changed_stays_the_same(minutes: int) -> None:
    half_day = {"date": "2027-12-24", "hours": [["08:00", "12:00"]]}
    shown = terms(business_day_minutes=minutes, holidays=["2027-08-01", half_day])
    shown["uptime"]["credit"] = {
        "rule": "tiers",
        "tiers": [{"below_percent": f"99.{n}25", "percent_of_fee": "10"} for n in range(6)],
    }
    found, errors = read(write_fields(shown))
    assert errors == {}
    assert msgspec.convert(found, Terms, strict=False) == msgspec.convert(shown, Terms, strict=False)


@pytest.mark.parametrize(
    ("field", "typed", "message"),
    [
        ("target_percent", "most", "Enter a number from 0 to 100."),
        ("target_percent", "NaN", "Enter a number from 0 to 100."),
        ("sat", "morning", "Enter hours such as 08:00-17:00."),
        (
            "sat",
            "12:00-08:00",
            "The end time must be after the start time and no later than 24:00. "
            "Enter hours after midnight under the next day.",
        ),
        (
            "holidays",
            "2027-08-01\n1 August",
            "1 August: enter one date per line, such as 2027-12-25, or 2027-12-24 08:00-12:00 "
            "for a half day.",
        ),
        ("price_per_hour", "1,000", "‘1,000’ can mean 1000 or 1.00. Enter the one you mean."),
        ("holidays", "3/4/2027", "‘3/4/2027’ can mean 2027-03-04 or 2027-04-03. Enter the one you mean."),
        ("notice_hours", "90 min", "Enter a whole number from 0 to 8760."),
        ("cloud-down", "soon", "Enter a whole number from 0 to 1000."),
        ("target_percent", "0.0000001", "Enter a number from 0 to 100."),
        ("limit_hours", "a lot", "Enter a whole number from 0 to 8760."),
        ("period", "week", "Select an option."),
        ("warn_percent", "half", "Enter whole numbers separated by commas."),
    ],
)
def test_a_mistake_has_a_message_beside_its_field(field: str, typed: str, message: str) -> None:
    assert read(write_fields(terms()) | {field: typed})[1] == {field: message}


def test_fields_are_read_as_people_write_them() -> None:
    typed = {
        "target_percent": "99,5 %",
        "notice_hours": "2 Tage",
        "mon": "8.00-17.00",
        "tue": "8h-17h",
        "sat": "geschlossen",
        "holidays": "31.12.2027\r\n\r\n# Zürich\r\n03/04/2027\r\n24/12/2027 8-12 Heiligabend",
        "business_day_hours": "8:30",
        "at_risk_percent": "75 %",
        "price_per_hour": "CHF 1’000.–",
        "warn_percent": "75 %; 90 %; 100 %",
    }
    found, errors = read(write_fields(terms()) | typed)
    assert errors == {}
    holidays = ["2027-12-31", "2027-04-03", {"date": "2027-12-24", "hours": [["08:00", "12:00"]]}]
    expected = terms(business_day_minutes=510, holidays=holidays)
    assert msgspec.convert(found, Terms) == msgspec.convert(expected, Terms)


def as_api_has(terms):
    return msgspec.json.decode(msgspec.json.encode(terms))


def press(fields, then, **typed):
    """The form after a button of the plans; browsers send the ends of lines as CRLF."""
    sent = {name: value.replace("\n", "\r\n") for name, value in fields.items()}
    form = Form(sent | typed | {"then": then}, read_locale("en", "terms"))
    go_to_other_part(form)
    return form


@pytest.mark.parametrize("seed", range(4))
def test_any_terms_keep_their_bytes_on_a_way_through_all_their_plans(seed):
    random = Random(seed)
    for _ in range(25):
        published = random_terms(random)
        fields = write_fields(as_api_has(published))
        buttons = [one for n in range(len(published.plans)) for one in (f"open-{n + 1}", "base")]
        for then in ("base", *buttons):
            form = press(fields, then)
            found, fields = read_terms(form, published.zone), form.values
            assert form.errors == {}
            assert msgspec.json.encode(msgspec.convert(found, Terms)) == msgspec.json.encode(published)


def test_a_value_that_cannot_be_typed_gives_way_to_what_is_typed():
    fields = write_fields(terms(business_day_minutes=7))
    assert read(fields)[0]["support"]["business_day_minutes"] == 7
    assert read(fields | {"business_day_hours": "8"})[0]["support"]["business_day_minutes"] == 480


def test_a_renamed_plan_keeps_its_place_and_takes_no_other_plans_name():
    fields = write_fields(terms() | {"plans": {"a": {"quota": None}, "b": {}}}, "a")
    assert press(fields, "base", plan_name="b").errors == {"plan_name": "Another plan has this name."}
    renamed = press(fields, "base", plan_name=" gold ").values
    assert list(read(renamed)[0]["plans"].items()) == [("gold", {"quota": None}), ("b", {})]
    assert press(renamed, "add_plan", new_plan="GOLD").errors == {"new_plan": "Another plan has this name."}


def test_a_plan_with_a_mistake_can_be_removed_but_not_left():
    fields = write_fields(terms() | {"plans": {"a": {}, "b": {}}}, "a") | {
        "has-quota": "own",
        "warn_percent": "x",
    }
    assert list(press(fields, "base").errors) == ["warn_percent"]
    assert read(press(fields, "remove_plan").values)[0]["plans"] == {"b": {}}


def test_a_hundred_plans_fit_in_a_form_and_no_more_are_added():
    plan = {name: one for name, one in terms().items() if name != "zone"}
    fields = write_fields(terms() | {"plans": {f"plan {n}": plan for n in range(100)}})
    assert len(fields) < 200
    assert press(fields, "add_plan", new_plan="more").errors == {
        "new_plan": "Terms can have at most 100 plans."
    }


def test_a_mistake_in_the_tiers_of_another_plan_waits_for_that_plan():
    shown, locale = terms() | {"plans": {"gold": {}}}, read_locale("en", "terms")
    form = Form(write_fields(shown), locale)
    paths = [("support", "week"), ("plans", "gold", "uptime", "credit", "tiers", 1)]
    show_mistakes(form, shown, [Mistake(("terms", *path), "wrong") for path in paths], locale)
    assert list(form.errors) == ["mon"]


def test_no_two_inputs_have_the_same_name():
    def names(controls):
        return [name for one in controls.values() for name in names(one.parts) or [one.name]]

    assert sorted(names(CONTROLS)) == sorted(set(names(CONTROLS)))


def test_a_credit_per_day_without_a_unit_is_in_hours_as_in_the_released_form():
    typed = {"uptime_rule": "per-day", "uptime_longer_than_minutes": "5", "uptime_hours_of_fee": "24"}
    found, errors = read(write_fields(terms()) | typed)
    assert (found["uptime"]["credit"]["hours_of_fee"], errors) == ("24", {})


@pytest.mark.parametrize(
    ("typed", "field"),
    [
        ("has-windows=on window_sun=2-4", "has-windows"),
        ("has-termination=on termination_missed-2=3 termination_of-2=2", "termination_missed-2"),
        ("measure=requests", "measure"),
        ("always_open-down=on cloud-down-unit=nbd", "cloud-down"),
        ("has-late_credit=on", "late_fee"),
        (
            "has-late_credit=on late_fee=2 late_every_minutes=5 has-late_after=on late_missed=2 late_days=9",
            "has-late_after",
        ),
        ("has-caps=on cap_per-1=term cap_fee-1=5 cap_per-2=term cap_fee-2=6", "has-caps"),
        (
            "has-per_hour=on quota_currency-1=€ quota_amount-1=5 quota_currency-2=eur quota_amount-2=6",
            "quota_currency-2",
        ),
    ],
)
def test_a_contradiction_stands_at_its_field_in_the_persons_language(typed, field):
    fields = write_fields(terms()) | dict(one.split("=") for one in typed.split())
    messages = set()
    for language in ("en", "de"):
        form = Form(fields, locale := read_locale(language, "terms"))
        check_open_part(form, locale)
        assert list(form.errors) == [field]
        messages.add(form.errors[field])
    assert len(messages) == 2


def test_a_plan_follows_the_hours_and_holidays_of_the_base_until_it_has_its_own():
    def support(fields, plan):
        return msgspec.convert(read(fields)[0], Terms).for_plan(plan).support

    typed = {"mon": "9-18", "holidays": "2027-12-25", "support_zone": "UTC", "business_day_hours": "8"}
    fields = press(write_fields(as_api_has(SHAPES["plans"])), "open-2", **typed).values
    for key in ("week", "holidays", "zone", "business_day_minutes"):
        assert getattr(support(fields, "enterprise"), key) == getattr(support(fields, None), key)

    del fields["follows-week"]
    fields = press(fields, "base", plan_name="gold").values
    fields = press(press(fields, "open-1").values, "remove_plan").values
    gold = support(fields | {"mon": "7-16", "holidays": "", "support_zone": ""}, "gold")
    assert (gold.week.mon, gold.holidays, gold.zone) == ((("09:00", "18:00"),), (), None)
    assert support(fields | {"has-support": "none"}, "gold") == support(fields, "gold")


def test_a_claim_in_hours_is_not_silently_read_as_days():
    fields = write_fields(msgspec.to_builtins(BUILT_IN)) | {"claim": "within", "claim_days": "72 hours"}
    form = Form(fields, read_locale("en", "terms"))
    read_terms(form, BUILT_IN.zone)
    assert "whether they run from the outage" in form.errors["claim_days"]


def test_a_blank_time_outside_support_hours_is_the_usual_one():
    typed = {"has-out_of_hours": "on", "out-of-hours-cloud-down": "2", "out-of-hours-cloud-down-unit": "h"}
    form = Form(write_fields(msgspec.to_builtins(BUILT_IN)) | typed, read_locale("en", "terms"))
    table = read_terms(form, BUILT_IN.zone)["support"]["out_of_hours"]
    assert (form.errors, table["cloud"]["down"], {*table["on-premises"].values()}) == ({}, "2h", {None})
