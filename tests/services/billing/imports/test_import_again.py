"""A repeated import applies only what has changed in the sheet, and asks where Garant has changed too."""

from concurrent.futures import ThreadPoolExecutor
from datetime import date

import pytest
from sqlalchemy import select

from garant.client import BILLING, SUPPORT, RequestRefused
from garant.events import SubscriptionChanged
from services.billing.subscriptions.store import record_event
from services.billing.tables import last_imports
from shared.imports.customers.run_import import ImportChoices
from tests.cli.kit.commands import garant
from tests.kit.plans import with_plans
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit.basics import ON_BOTH
from tests.services.billing.kit.customer_imports import ANSWERS, SOLD, codes, open_vendor

FIRST = {
    "price": "500.00",
    "ends_on": "",
    "targets": "shop",
    "deployment": "cloud",
    "plan": "Gold",
    "language": "de",
    "invoice_from": "2026-01-01",
    "name": "Muster AG",
    "street": "Weg",
    "postal_code": "8000",
    "town": "Zürich",
    "vat_number": "CHE116281710 MWST",
    "email": "billing@muster.example",
    "contacts": "Eva <eva@muster.example>",
}
EDITS = {
    # What staff enter in Garant, and what a later sheet has.
    "price": ("800.00", "600.00"),
    "ends_on": ("2026-06-01", "2026-09-01"),
    "targets": ("api", "db-1"),
    "plan": ("Silver", ""),
    "language": ("fr", "it"),
    "invoice_from": ("2026-02-01", "2026-03-01"),
    "name": ("MUSTER AG", "Muster SA"),
    "town": ("Bern", "Basel"),
    "email": ("new@muster.example", "other@muster.example"),
    "contacts": ("Eva Neu <eva@muster.example>", "Eva Alt <eva@muster.example>"),
}
SHEET, GARANT = (ANSWERS._replace(on_conflict={"": one}) for one in ("sheet", "garant"))
SHOP = ANSWERS._replace(default_targets=["shop"])


@pytest.fixture
def vendor(billing, kind, tmp_path):
    with open_vendor(billing, kind, tmp_path) as vendor:
        store_terms(billing.engine, with_plans("Gold", "Silver"))
        yield vendor


def sheet(**cells):
    cells = {"subscription": "S-1", "account": "A-1", "term": "month", "starts_on": "2025-12-01"} | cells
    return ",".join(cells), ",".join(cells.values())


def full(**cells):
    return sheet(**FIRST | cells)


def show(field, on=None):
    if field == "contacts":
        return "; ".join(f"{one['name']} <{one['addresses'][0]}>" for one in SUPPORT.get("/contacts"))
    if field in ("name", "street", "town", "email", "language"):
        customer = BILLING.get("/customers/A-1")
        return customer[field] or BILLING.get("/subscriptions/S-1").get(field, "")
    if field == "invoice_from":
        return BILLING.get("/subscriptions/S-1/next-invoice")["term_start"]
    value = BILLING.get("/subscriptions/S-1", on=on).get(field) or ""
    return " ".join(value) if field == "targets" else value


def edit(vendor, field, value, on="2026-01-15"):
    """Changes a field as staff do."""
    if field == "contacts":
        name, address = value.rstrip(">").split(" <")
        body = {"account": "A-1", "name": name, "addresses": [address], "language": "de"}
        SUPPORT.put(f"/contacts/{SUPPORT.get('/contacts')[0]['contact']}", body)
    elif field == "price":
        vendor.billing.change_price(on, value)
    elif field == "ends_on":
        vendor.billing.cancel(value or None)
    elif field in ("product", "invoice_from"):
        BILLING.put(f"/subscriptions/S-1/{field.replace('_', '-')}", {field: value})
    elif field in ("targets", "deployment", "plan"):
        changed = {field: tuple(value.split()) if field == "targets" else value}
        event = SubscriptionChanged("A-1", "S-1", date.fromisoformat(on), **changed)
        record_event(vendor.billing.engine, event, vendor.billing.clock)
    else:
        BILLING.put("/customers/A-1", BILLING.get("/customers/A-1") | {field: value})


def found(report, kind):
    """The field, the sheet's value and Garant's value of each finding of this kind."""
    findings = (one for row in report.rows for one in (*row.problems, *row.warnings))
    wanted = (one for one in findings if one.values.get("kind") == kind)
    return [(one.column, one.values["sheet"], one.values["garant"]) for one in wanted]


def forget_imports(vendor):
    """Leaves the database as an earlier release's import did."""
    with vendor.billing.engine.begin() as connection:
        connection.execute(last_imports.delete())


@pytest.mark.parametrize("field", EDITS)
def test_a_repeat_keeps_what_staff_changed_and_a_change_on_both_sides_is_asked_once(vendor, field):
    staffs, later = EDITS[field]
    vendor.apply(*full())
    edit(vendor, field, staffs)
    assert found(vendor.preview(*full()), "kept") == [(field, FIRST[field], staffs)]
    assert (vendor.apply(*full()).counts, show(field)) == ({"unchanged": 1}, staffs)

    stopped = vendor.apply(*full(**{field: later}))
    assert (found(stopped, "conflict"), stopped.counts) == ([(field, later, staffs)], {"refused": 1})
    for choices in (GARANT, ImportChoices(), SHEET):
        assert vendor.apply(*full(**{field: later}), choices=choices).counts == {"unchanged": 1}
    assert show(field) == staffs

    assert vendor.apply(*full()).counts == {"refused": 1}
    assert (vendor.apply(*full(), choices=SHEET).counts, show(field)) == ({"changed": 1}, FIRST[field])
    assert (vendor.apply(*full(**{field: later})).counts, show(field)) == ({"changed": 1}, later)


@ON_BOTH
def test_a_change_in_the_sheet_is_applied_beside_the_changes_of_staff(vendor):
    vendor.apply(*full())
    edit(vendor, "price", "800.00")
    edit(vendor, "ends_on", "2026-06-01")
    edit(vendor, "deployment", "on-premises")
    report = vendor.apply(*full(town="Bern"))
    assert [one.column for one in report.rows[0].changes] == ["town"]
    assert (codes(report), [one.code for one in report.warnings]) == ([[]], ["rows_kept"])
    assert [show(one) for one in ("price", "ends_on", "deployment")] == [
        "800.00",
        "2026-06-01",
        "on-premises",
    ]


def test_the_api_keeps_a_product_that_staff_renamed_until_a_row_answers(vendor):
    def send(product, **answer):
        BILLING.post("/imports", {"rows": [{"subscription": "S-1", "product": product, **answer}]})
        return show("product")

    vendor.billing.start()
    assert send("Shop") == "Shop"
    edit(vendor, "product", "Store")
    assert [send("Shop"), send("Market"), send("Market", on_conflict="sheet")] == ["Store", "Store", "Market"]


def test_the_same_change_on_both_sides_needs_no_answer(vendor):
    vendor.apply(*full())
    edit(vendor, "price", "800.00")
    assert codes(vendor.apply(*full(price="800"))) == [[]]
    assert (vendor.apply(*full(price="900")).counts, show("price")) == ({"changed": 1}, "900.00")


def test_a_price_that_staff_dated_in_the_future_is_not_brought_forward(vendor):
    vendor.apply(*full())
    edit(vendor, "price", "800.00", on="2026-03-01")
    for price in ("500", "800", "800"):
        assert codes(vendor.apply(*full(price=price))) == [[]]
        assert (show("price"), show("price", "2026-03-01")) == ("500.00", "800.00")


def test_the_sheet_replaces_a_future_price_only_after_the_answer(vendor):
    vendor.apply(*full())
    edit(vendor, "price", "800.00", on="2026-03-01")
    asked = found(vendor.apply(*full(price="600")), "conflict")
    assert asked == [("price", "600.00", "500.00 → 800.00 (2026-03-01)")]
    vendor.apply(*full(price="600"), choices=SHEET)
    assert (show("price"), show("price", "2026-03-01")) == ("600.00", "600.00")


def test_a_sheet_with_other_columns_does_not_make_the_first_one_new(vendor):
    vendor.apply(*sheet(price="500"))
    edit(vendor, "price", "800.00")
    assert vendor.apply(*sheet(deployment="on-premises", language="it", name="M")).counts == {"changed": 1}
    assert (vendor.apply(*sheet(price="500")).counts, show("price")) == ({"unchanged": 1}, "800.00")


def test_a_new_empty_column_does_not_withdraw_a_cancellation(vendor):
    vendor.apply(*sheet(price="500"))
    edit(vendor, "ends_on", "2026-06-01")
    assert found(vendor.apply(*sheet(ends_on="")), "conflict") == [("ends_on", "", "2026-06-01")]


def test_nothing_is_remembered_of_a_refused_row_a_preview_or_a_failed_batch(vendor, monkeypatch):
    vendor.apply(*full())
    edit(vendor, "price", "800.00")
    vendor.preview(*full(price="600"), choices=GARANT)
    assert vendor.apply(*full(price="600", vat_number="CHE-1"), choices=GARANT).counts == {"refused": 1}
    with monkeypatch.context() as patch:
        patch.setattr("services.billing.imports.contact_queue.list_contacts", lambda _: 1 / 0)
        with pytest.raises(RequestRefused):
            vendor.apply(*full(price="600"), choices=GARANT)
    assert found(vendor.apply(*full(price="600")), "conflict") == [("price", "600.00", "800.00")]


def test_a_value_that_could_not_be_stored_is_tried_again(vendor):
    vendor.apply(*sheet(price="500", town="Bern"))
    vendor.apply(*sheet(price="500", town="Bern", name="Muster AG"))
    assert show("town") == "Bern"


def test_prices_from_start_do_not_undo_a_correction_by_staff(vendor):
    vendor.apply(*full())
    edit(vendor, "price", "800.00", on="2025-12-01")
    vendor.apply(*full(), choices=ImportChoices(price_from_start=True))
    assert show("price", "2025-12-01") == "800.00"


@pytest.mark.parametrize("column", [{}, {"targets": ""}, {"targets": "api"}])
def test_default_targets_do_not_return_after_staff_have_removed_all_targets(vendor, column):
    lines = sheet(price="500", **column)
    vendor.apply(*lines, choices=SHOP)
    assert (vendor.apply(*lines).counts, show("targets")) == (
        {"unchanged": 1},
        column.get("targets") or "shop",
    )
    edit(vendor, "targets", "")
    report = vendor.apply(*lines, choices=SHOP)
    assert (report.counts, [one.code for one in report.warnings]) == ({"unchanged": 1}, ["rows_kept"])


def test_two_addresses_are_not_merged(vendor):
    vendor.apply(*full())
    edit(vendor, "street", "Gasse")
    moved = full(postal_code="3000", town="Bern")
    assert [one[0] for one in found(vendor.apply(*moved), "conflict")] == ["street", "postal_code", "town"]
    for choices in (GARANT, ImportChoices()):
        vendor.apply(*moved, choices=choices)
        assert (show("street"), show("town")) == ("Gasse", "Zürich")


def test_a_corrected_address_of_a_contact_does_not_return(vendor):
    vendor.apply(*full())
    edit(vendor, "contacts", "Eva <eva.muster@muster.example>")
    assert "contact_removed" in codes(vendor.apply(*full()))[0]
    assert show("contacts") == "Eva <eva.muster@muster.example>"


def test_a_contact_that_never_reached_support_is_added_by_a_repeat(vendor):
    row = dict(zip(*(line.split(",") for line in sheet(price="500")), strict=True))
    row |= {"currency": "CHF", "targets": ["shop"]}
    body = {"rows": [row | {"contacts": [{"address": "eva@muster.example", "name": "Eva"}]}]}
    assert [len(BILLING.post("/imports", body)["contacts"]) for _ in range(2)] == [1, 0]
    vendor.apply(*full())
    assert show("contacts") == FIRST["contacts"]


def test_deleted_billing_details_do_not_return_and_leave_no_copy(vendor):
    vendor.apply(*full())
    BILLING.delete("/customers/A-1")
    assert (vendor.apply(*full()).counts, BILLING.get("/customers")) == ({"unchanged": 1}, [])
    with vendor.billing.engine.connect() as connection:
        stored = str(connection.execute(select(last_imports)).all()).lower()
    assert "account a-1" in stored
    assert not any(one in stored for one in ("muster", "eva", "rich"))
    forget_imports(vendor)
    assert (vendor.apply(*full()).counts, BILLING.get("/customers")) == ({"refused": 1}, [])


def test_an_unchanged_sheet_of_an_earlier_release_asks_nothing(vendor):
    lines = full(targets="", plan="gold", name="L’Atelier", postal_code="1067", country="DE", vat_number="")
    vendor.apply(*lines, choices=SHOP)
    forget_imports(vendor)
    report = vendor.apply(*lines, choices=SHOP)
    assert (report.counts, codes(report)) == ({"unchanged": 1}, [[]])


def test_without_a_record_only_fields_that_nobody_has_set_are_changed(vendor):
    vendor.apply(*sheet(price="500", ends_on="2026-06-01", targets="shop"))
    edit(vendor, "ends_on", "")
    edit(vendor, "targets", "api")
    forget_imports(vendor)
    lines = sheet(price="600", ends_on="2026-06-01", targets="shop", plan="Gold")
    asked = found(vendor.apply(*lines), "conflict")
    assert asked == [("ends_on", "2026-06-01", ""), ("targets", "shop", "api")]
    assert [one.column for one in vendor.apply(*lines, choices=GARANT).rows[0].changes] == ["price", "plan"]


def test_the_command_answers_for_one_subscription_that_was_entered_by_hand_or_for_all(vendor):
    for n in (1, 2, 3):
        vendor.billing.start(f"S-{n}", price="800.00")
    lines = "subscription,price\nS-1,500\nS-2,500\nS-3,500"
    result = vendor.run(lines, "--on-conflict", "S-1=sheet")
    assert (result.exit_code, result.stdout) == (1, "S-1: changed price\n")
    assert "line 3: price: Garant has '800.00', but the sheet has '500.00'" in result.stderr
    assert "--on-conflict S-2=sheet" in result.stderr
    assert vendor.run(lines, "--on-conflict", "S-2=mine").exit_code == 2
    result = vendor.run(lines, "--on-conflict", "garant", "--on-conflict", "S-3=sheet")
    assert result.stdout == "S-1: unchanged\nS-2: unchanged\nS-3: changed price\n"
    assert "800.00" in garant("subscription show S-2")


@ON_BOTH
def test_two_imports_at_once_both_remember_their_fields_of_an_account(vendor):
    vendor.apply(f"{SOLD},name", *(f"S-{n},A-1,1,year,2026-02-01,Muster AG" for n in range(4)))
    given = {"street": "Weg", "town": "Bern", "reference": "PO-1", "email": "a@muster.example"}
    bodies = [
        {"rows": [{"subscription": f"S-{n}", "customer": {name: given[name]}}]}
        for n, name in enumerate(given)
    ]
    with ThreadPoolExecutor(len(bodies)) as pool:
        list(pool.map(lambda body: BILLING.post("/imports", body), bodies))
    assert BILLING.get("/customers/A-1").items() >= given.items()
    row = {"subscription": "S-0", "customer": {name: f"b{value}" for name, value in given.items()}}
    assert BILLING.post("/imports", {"rows": [row]})["rows"][0]["problems"] == []
