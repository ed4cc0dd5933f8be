"""The column for the plan in a customer import."""

from datetime import date

import pytest

from garant.client import BILLING
from garant.terms import BUILT_IN
from shared.imports.customers.report import Change
from tests.kit.plans import with_plans
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit.customer_imports import SOLD, codes, open_vendor

TERMS = with_plans("Gold", "Gold+", "Grosskunde Zürich")


@pytest.fixture
def vendor(billing, kind, tmp_path):
    with open_vendor(billing, kind, tmp_path) as vendor:
        yield vendor


def row(id, plan):
    return f"{id},A-1,1200,year,2025-01-01,{plan}"


def plans(on=None):
    ids = [one["subscription"] for one in BILLING.get("/subscriptions")]
    return [BILLING.get(f"/subscriptions/{id}", on=on).get("plan") for id in ids]


@pytest.mark.slow
def test_plans_are_read_as_people_write_them_and_change_when_the_file_does(vendor):
    store_terms(vendor.billing.engine, TERMS)
    rows = [
        row(f"S-{n}", plan) for n, plan in enumerate((" GOLD ", "gold +", "grosskunde  zuerich", "", "Tin"))
    ]
    preview = vendor.preview(f"{SOLD},Plan", *rows)
    assert [event.plan for event in preview.events] == ["Gold", "Gold+", "Grosskunde Zürich", None]
    assert "write one of theirs (Gold, Gold+, Grosskunde Zürich)" in preview.rows[4].problems[0].message
    assert vendor.run("\n".join((f"{SOLD},Plan", *rows[:4]))).exit_code == 0
    for header in ("SLA plan", "Tarif", "Formule", "livello di servizio"):
        assert vendor.apply(f"{SOLD},{header}", *rows[:4]).counts == {"unchanged": 4}
    assert vendor.apply("subscription,price", "S-1,1200").counts == {"unchanged": 1}
    report = vendor.apply("subscription,plan", "S-0,", "S-3,gold")
    assert [one.changes for one in report.rows] == [
        [Change("plan", "Gold", "")],
        [Change("plan", "", "Gold")],
    ]
    assert plans() == [None, "Gold+", "Grosskunde Zürich", "Gold"]
    assert plans("2026-01-14")[::3] == ["Gold", None]


def test_the_column_is_ignored_where_the_terms_have_no_plans(vendor):
    report = vendor.apply(
        f"{SOLD},Plan,plan", row("S-1", "Pro,a"), row("S-2", "#N/A,b"), row("S-1", "Basic,c")
    )
    assert codes(report) == [[], [], ["repeated_row"]]
    assert [one.code for one in report.warnings] == ["no_plans", "no_plans", "no_targets"]
    assert plans() == [None, None]


def test_a_plan_applies_from_the_date_on_which_the_terms_get_it(vendor):
    store_terms(vendor.billing.engine, TERMS, effective_on=date(2026, 2, 1))
    lines = (f"{SOLD},plan", row("S-1", "gold"))
    assert codes(vendor.apply(*lines)) == [["plan_begins_later"]]
    assert (plans("2026-01-31"), plans("2026-02-01")) == ([None], ["Gold"])
    assert vendor.apply(*lines).counts == {"unchanged": 1}


def test_a_plan_that_a_later_version_drops_is_only_for_subscriptions_that_end_by_then(vendor):
    store_terms(vendor.billing.engine, TERMS)
    store_terms(vendor.billing.engine, BUILT_IN, "2", date(2027, 1, 1))
    report = vendor.apply(f"{SOLD},plan,ends_on", row("S-1", "Gold,"), row("S-2", "Gold,2027-01-01"))
    assert codes(report) == [["plan_ends"], []]
