"""The terms in words: every field that matters to a customer shows, in every language."""

import re
from string import Formatter

import msgspec
import pytest
from msgspec.structs import replace

from garant.choices import LANGUAGES
from garant.terms import BUILT_IN, LONGEST_WORDS, Claim, CreditTerms, Terms
from shared.locales.locale import read_translations
from shared.terms.fields.descriptions import WORD_KEYS
from shared.terms.fields.lookup import all_fields
from shared.terms.wording.changes import compare_sections
from shared.terms.wording.describe import describe_terms
from tests.shared.kit.terms_wording import terms_with, words

TIERS = [{"below_percent": "99.5", "percent_of_fee": "10"}, {"below_percent": "95", "hours_of_fee": "1.5"}]
BLOCKS = {"rule": "blocks", "minutes": 30, "percent_of_fee": "5", "beyond_allowance": False}
PER_DAY = {"rule": "per-day", "longer_than_minutes": 5, "hours_of_fee": "10", "even_if_met": False}
RESOLUTION = {"down": "8h", "serious": "nbd", "moderate": None, "limited": None}
EVERYTHING = {
    "uptime.termination": [{"missed": 2, "of": 3}],
    "support.late_credit": {"percent_of_fee": "2", "after": {"missed": 3, "days": 30}},
    "uptime.maintenance": {"excluded": True, "notice_hours": 48, "limit": {"hours": 10, "per": "year"}},
    "uptime.credit": {"rule": "tiers", "tiers": TIERS},
    "outage.credit": {"rule": "exact"},
    "support.holidays": ["2027-01-01", {"date": "2027-12-24", "hours": [["08:00", "12:00"]]}],
    "credits": {"claim": {"within_days": 30}},
}
"""Terms in which every field has an effect."""
CHANGES = {
    "zone": ["Asia/Tokyo"],
    "uptime.target_percent": ["99.500001"],
    "uptime.close_after_hours": [0, 1],
    "uptime.bridge_hours": [0, 1],
    "uptime.period": ["quarter", "year"],
    "uptime.min_outage_minutes": [1, 61, 121],
    "uptime.step_minutes": [1, 5],
    "uptime.maintenance.excluded": [False],
    "uptime.maintenance.notice_hours": [0, 1],
    "uptime.maintenance.counts_as_up": [True],
    "uptime.maintenance.limit": [None],
    "uptime.maintenance.limit.hours": [0, 1],
    "uptime.maintenance.limit.per": ["week", "month", "quarter"],
    "uptime.maintenance.windows": [{"sun": [["02:00", "04:00"]]}, {"sat": [["02:00", "04:00"]]}],
    "uptime.whole_period": [True],
    "uptime.termination.0.missed": [1, 3],
    "uptime.termination.0.of": [12],
    "uptime.termination.0.below_percent": ["0", "95"],
    "uptime.credit": [
        {"rule": "started-day"},
        {"rule": "exact"},
        {"rule": "exact", "times": "10"},
        BLOCKS,
        BLOCKS | {"minutes": 60},
        BLOCKS | {"beyond_allowance": True},
        BLOCKS | {"percent_of_fee": None, "hours_of_fee": "5"},
        PER_DAY,
        PER_DAY | {"longer_than_minutes": 0},
        PER_DAY | {"hours_of_fee": "1"},
        PER_DAY | {"even_if_met": True},
        PER_DAY | {"hours_of_fee": None, "percent_of_fee": "10"},
    ],
    "uptime.credit.tiers": [[], TIERS[:1], TIERS[1:]],
    "uptime.credit.tiers.0.below_percent": ["99"],
    "uptime.credit.tiers.0.percent_of_fee": ["10.5"],
    "uptime.credit.tiers.1.hours_of_fee": ["2"],
    "outage": [None],
    "outage.longer_than_hours": [0, 1],
    "outage.longer_than_minutes": [30],
    "outage.credit": [{"rule": "started-day"}],
    "outage.credit.times": ["2.5"],
    "support": [None],
    "support.zone": ["UTC"],
    "support.always_open": [["down"]],
    "support.business_day_minutes": [541],
    "support.holidays": [[], ["2027-01-01"], ["2028-01-01"], ["2027-01-01", "2027-12-24"]],
    "support.holidays.1.date": ["2027-12-31"],
    "support.holidays.1.hours": [[["08:00", "13:00"]]],
    **{
        f"support.week.{day}": [[["08:00", "16:00"]]]
        for day in ("mon", "tue", "wed", "thu", "fri", "sat", "sun")
    },
    **{
        f"support.first_response.{deployment}.{severity}": ["30m", "9h", "9bd", "nbd", None]
        for deployment in ("cloud", "on-premises")
        for severity in ("down", "serious", "moderate", "limited")
    },
    "support.resolution": [{"cloud": RESOLUTION, "on-premises": RESOLUTION}],
    "support.out_of_hours": [
        dict.fromkeys(("cloud", "on-premises"), dict.fromkeys(RESOLUTION) | {"down": time})
        for time in ("2h", None)
    ],
    "support.late_credit": [None, {"hours_of_fee": "2"}, {"hours_of_fee": "2", "every_minutes": 30}],
    "support.late_credit.after.missed": [1, 2],
    "support.late_credit.after.days": [1, 2],
    "quota": [None],
    "quota.per_hour": [{"EUR": "1000"}, {"EUR": "1000", "JPY": "150000"}],
    "quota.chf_per_hour": ["1000.5"],
    "quota.warn_percent": [[], [80]],
    "credits.fee": ["twelfth", "price"],
    "credits.minimum": ["1"],
    "credits.caps": [
        [{"per": per, share: "50"}]
        for per in ("outage", "period", "term", "12-months")
        for share in ("percent_of_fee", "hours_of_fee")
    ],
    "credits.claim": [None, *({"within_months": n} for n in range(3))],
    "credits.claim.from": ["outage"],
    "credits.claim.within_days": [None, 0, 1],
    "credits.at_end": ["forfeited"],
}
FOR_STAFF = {"at_risk_percent", "news_grace_minutes"}


def field_names(kind):
    if isinstance(kind, msgspec.inspect.StructType):
        return {name for field in kind.fields for name in (field.encode_name, *field_names(field.type))}
    inner = getattr(kind, "types", None) or filter(None, [getattr(kind, "item_type", None)])
    return {name for one in inner for name in field_names(one)}


@pytest.mark.parametrize("language", LANGUAGES)
def test_a_change_of_any_field_changes_the_words(language):
    seen = {words(terms_with(EVERYTHING), language): "no change"}
    for path, values in CHANGES.items():
        for value in values:
            text = words(terms_with(EVERYTHING, {path: value}), language)
            assert text not in seen, f"{path} = {value} reads like {seen[text]}"
            assert not re.search("[{}]|None", text)
            seen[text] = f"{path} = {value}"


def test_no_field_is_forgotten():
    changed = {name for path in CHANGES for name in path.split(".")} | PER_DAY.keys() | BLOCKS.keys()
    changed |= {"share_of"}  # it needs a longer period: see the next test
    changed |= {"measure", "every_minutes", "within_months"}  # they exclude other fields: see test_sentences
    changed |= {*WORD_KEYS, *LONGEST_WORDS, *LANGUAGES}  # the vendor's words: see test_sla_page
    changed |= {field.key for field in all_fields() if field.statement}  # their examples are tested
    assert field_names(msgspec.inspect.type_info(Terms)) - changed == FOR_STAFF | {"plans"}


def test_a_share_of_the_month_is_worded_as_the_average_monthly_fee():
    yearly = {"uptime.period": "year", "uptime.credit": BLOCKS}
    assert "5% of the annual fee for each full block of 30 minutes" in words(terms_with(yearly))
    text = words(terms_with(yearly, {"uptime.share_of": "month"}))
    assert "5% of the monthly fee for each full block" in text
    assert "the average for the part of the year in which your subscription runs" in text
    assert "annual fee" not in text


def test_support_hours_are_stated_where_only_the_times_outside_them_depend_on_them():
    row = {"down": "1h", "serious": "2h", "moderate": "4h", "limited": "8h"}
    table = dict.fromkeys(("cloud", "on-premises"), row)
    always = {"support.first_response": table, "support.always_open": [*row]}
    assert "These are our support hours" not in words(terms_with(always))
    assert "These are our support hours" in words(terms_with(always, {"support.out_of_hours": table}))


@pytest.mark.parametrize("language", LANGUAGES)
def test_every_language_has_the_same_texts_with_the_same_values_in_them(language):
    def fields(language):
        texts = read_translations("shared.terms.wording", "translations", language)
        return {
            key: list(text)
            if isinstance(text, dict)
            else {name for _, name, _, _ in Formatter().parse(text) if name}
            for key, text in texts.items()
        }

    assert fields(language) == fields("en")


@pytest.mark.parametrize(
    ("change", "keys"),
    [
        ({"uptime": None, "outage": None}, "support quota"),
        (
            {"uptime": None, "outage": None, "support.late_credit": {"percent_of_fee": "2"}}
            | {"credits": {"caps": [{"per": "outage", "percent_of_fee": "50"}]}},
            "support response_credit credits quota",
        ),
        ({"uptime": None, "outage": None, "support": None, "quota": None}, ""),
        (
            {"uptime.credit": {"rule": "tiers", "tiers": []}, "outage": None, "support": None, "quota": None},
            "uptime downtime maintenance uptime_credit",
        ),
    ],
)
def test_nothing_is_said_of_what_is_not_promised(change, keys):
    assert [section.key for section in describe_terms(terms_with(change), "en")] == keys.split()


@pytest.mark.parametrize(
    ("language", "change", "expected"),
    [
        ("en", {}, "For each outage of more than 24 hours, we credit you one day’s fee for every 24 hours"),
        ("de", {}, "Liegt die Verfügbarkeit eines Monats unter 99,5 %, zählen wir"),
        ("fr", EVERYTHING, "Inférieure à 95 %: Le prix de 1,5 heure\n"),
        ("it", EVERYTHING, "Inferiore al 95 %: Il prezzo di 1,5 ore\n"),
        ("en", {"outage.longer_than_hours": 0}, "For each outage, we"),
        ("en", {"outage.longer_than_minutes": 30}, "Any outage of more than 24 hours and 30 minutes earns"),
        ("en", EVERYTHING | {"outage": None, "uptime.measure": "requests"}, "requests that failed"),
        ("en", {"uptime.credit": PER_DAY | {"even_if_met": True}}, "Even if we meet the promised uptime, we"),
        ("en", EVERYTHING, "below 99.5% in any 2 of 3 consecutive months"),
        ("en", EVERYTHING | {"uptime.period": "quarter"}, "per month.\nThe quarterly fee is"),
        (
            "it",
            {"support.late_credit": {"percent_of_fee": "8", "every_minutes": 30}},
            "l’8 % del prezzo del mese per ogni periodo intero di 30 minuti",
        ),
        (
            "en",
            {"support.week.sun": [["08:00", "17:00"]], "support.week.fri": []},
            "Sunday to Thursday: 08:00",
        ),
        (
            "en",
            {"support.week.sun": [["10:00", "12:00"]]},
            "Monday to Friday: 08:00–17:00\nSunday: 10:00–12:00",
        ),
        ("de", {"support.holidays": ["2027-08-01", "2027-01-02"]}, "2027: 2. Januar, 1. August"),
        (
            "en",
            {"uptime.credit": {"rule": "tiers", "tiers": [TIERS[0], TIERS[0] | {"percent_of_fee": "5"}]}},
            "counts.\nBelow 99.5%: 10% of the monthly fee\nAny",
        ),
    ],
)
def test_sentences(language, change, expected):
    assert expected in words(terms_with(change), language)


def test_the_quota_is_in_the_currency_of_the_subscription():
    assert "1,000 of the annual price, in the currency of your subscription" in words(BUILT_IN)
    assert "CHF" not in words(BUILT_IN)


def test_a_plan_has_its_own_sections_but_the_bridge_of_the_base():
    uptime = msgspec.to_builtins(BUILT_IN.uptime) | {"target_percent": "99.9", "bridge_hours": 1}
    terms = terms_with({"plans": {"gold": {"uptime": uptime}}})
    assert words(terms, plan="gold") == words(BUILT_IN).replace("99.5", "99.9")
    assert words(terms, plan="unknown") == words(terms) == words(BUILT_IN)


def test_the_time_for_a_claim_runs_from_the_last_day_of_the_period():
    terms = replace(BUILT_IN, credits=CreditTerms(claim=Claim(30)))
    assert "days after the last day of the month" in words(terms)


def test_details_of_a_promise_that_is_dropped_are_not_told_as_changes():
    after = replace(BUILT_IN, uptime=None, outage=None)
    changes = compare_sections(describe_terms(BUILT_IN, "en"), describe_terms(after, "en"), ": ")
    assert [one.title for one in changes] == ["Uptime", "Credit for missed uptime", "Credit for an outage"]


def test_of_several_rights_to_terminate_only_the_new_one_is_told_as_a_change():
    rules = [{"missed": 2, "of": 2}, {"missed": 1, "of": 1, "below_percent": "90"}]
    before, after = (describe_terms(terms_with({"uptime.termination": rules[:n]}), "en") for n in (1, 2))
    (change,) = compare_sections(before, after, ": ")
    assert change.before == []
    assert change.after == ["You may terminate your subscription if the uptime is below 90% in any month."]
