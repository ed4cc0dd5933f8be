"""Batches: each credit reaches the other system once, whatever happens to it while its batch is open."""

from __future__ import annotations

import csv
import io
from types import SimpleNamespace
from zipfile import ZipFile

import pytest
from fastapi.testclient import TestClient
from msgspec import structs
from sqlalchemy import insert

from cli.audit.checks.billing_credits import _compare_ledger
from garant.client.billing.batches import ImportOptions
from garant.client.billing.customers import Customer
from garant.errors import Conflict, InvalidRequest
from garant.time import DAY
from services.billing.api import build_api
from services.billing.app import serve
from services.billing.conditions import find_conditions
from services.billing.credits.ledger import read_entries
from services.billing.credits.limits import CreditLimits
from services.billing.customers.store import put_customer
from services.billing.invoices.write_offs import write_off_credits
from services.billing.restore.transfers import restore_transfers
from services.billing.runtime.clock_jumps import check_clock
from services.billing.tables import restores
from services.billing.transfers.batches import store
from services.billing.transfers.batches.files import choose_taxes
from services.billing.transfers.connectors.csv_file.connector import CsvConnector, CsvSettings
from services.billing.transfers.jobs import plan_transfers, transfer_credits
from services.billing.transfers.switch_issuer import switch_issuer
from shared.database import write_transaction
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, RULES, credit
from tests.services.billing.kit.restores import Restorable
from tests.services.billing.kit.service import make_settings

ELSEWHERE = structs.replace(RULES, credits_only=True, quiet_minutes=0)
DECEMBER = "S-1/uptime/2025-12"
XERO = {"format": "xero", "notation": "dmy", "account_code": "090", "tax": "20% (VAT on Income)"}


class Desk(Restorable):
    """Billing with one credit of CHF 300, and its API."""

    def __init__(self, billing, rules=ELSEWHERE, connector=None, **more):
        super().__init__(billing.engine, billing.clock, rules)
        api = build_api(self.engine, rules, "t" * 40, self.clock, list, list, connector, **more)
        self.http = TestClient(api, headers={"Authorization": f"Bearer {'t' * 40}", "Garant-Author": "vera"})

    def waiting(self):
        plan_transfers(self.engine, self.clock)
        return {
            one["credit"]: one["amount"] for one in self.http.get("/credit-batches/next").json()["credits"]
        }

    def make(self, key="K-1", credits=None):
        return self.http.post("/credit-batches", json={"key": key, "credits": credits or self.waiting()})

    def batch(self, key="K-1"):
        return self.make(key).json()["batch"]

    def post(self, batch, step, **body):
        return self.http.post(f"/credit-batches/{batch}/{step}", json=body)

    def rows(self, batch, **options):
        file = self.post(batch, "downloads", **options)
        return list(csv.DictReader(io.StringIO(file.content.decode("utf-8-sig"))))

    def name(self, name):
        with write_transaction(self.engine) as connection:
            put_customer(connection, "A-1", Customer(name=name), self.clock)

    def deducted(self):
        entries = self.read(read_entries, "S-1")
        return [(one.settlement_key, one.document, -one.amount) for one in entries if one.document]

    def verify(self):
        stored = {one.sequence: SimpleNamespace(data=one.value) for one in self.published()}
        return list(_compare_ledger(stored, self.read(read_entries, "S-1")))

    def conditions(self):
        return {name for name, _ in find_conditions(self.engine, self.rules, None, self.clock)}


@pytest.fixture
def desk(billing):
    desk = Desk(billing)
    desk.start()
    desk.book(credit("300.00"))
    return desk


@ON_BOTH
def test_a_batch_is_made_and_settled_once_and_a_rise_follows_in_the_next(desk):
    made, again = desk.make(), desk.make(credits={CREDIT: "300.00"})
    batch = made.json()["batch"]
    assert (made.status_code, again.status_code, again.json()["batch"]) == (201, 200, batch)
    assert (made.json()["totals"], made.json()["author"]) == ({"CHF": "300.00"}, "vera")
    desk.book(credit("50.00", total="350.00", revision=2))
    assert (desk.waiting(), desk.deducted()) == ({}, [])
    assert desk.make("K-2", {CREDIT: "350.00"}).status_code == 409
    assert [desk.post(batch, "settlement").status_code for _ in range(2)] == [201, 200]
    assert desk.deducted() == [(f"{CREDIT}#1", f"{batch}-001", 300_00)]
    assert desk.waiting() == {CREDIT: "50.00"}
    assert desk.post(batch, "cancellation", reason="not-imported").status_code == 409
    changes = [(one["action"], one["subject"]) for one in desk.http.get("/activity").json()]
    assert sorted(changes) == [("batch.made", batch), ("batch.settled", batch)]


def test_a_fall_is_offset_against_later_credits(desk):
    batch = desk.batch()
    desk.book(credit("-100.00", total="200.00", revision=2))
    desk.book(credit("250.00", period="2025-12"))
    desk.post(batch, "settlement")
    assert desk.waiting() == {DECEMBER: "150.00"}


@pytest.mark.parametrize("credits", [{CREDIT: "299.00"}, {CREDIT: "300.00", DECEMBER: "1.00"}, {CREDIT: "0"}])
def test_no_batch_is_made_of_other_amounts_than_are_to_be_deducted(desk, credits):
    events = len(desk.published())
    assert desk.make(credits=credits).status_code == 409
    assert (desk.waiting(), len(desk.published())) == ({CREDIT: "300.00"}, events)


def _withdraw(desk):
    desk.book(credit("-300.00", total="0.00", revision=2))


def _hold(desk):
    desk.book(credit("50.00", total="350.00", revision=2), CreditLimits(0, 0, "UTC"))


def _need_claim(desk):
    desk.book(credit("50.00", total="350.00", revision=2, claim={"until": None}))


def _forfeit(desk):
    desk.book(credit("50.00", total="350.00", revision=2, at_end="forfeited"))
    desk.cancel("2026-01-01")
    write_off_credits(desk.engine, ["S-1"], ELSEWHERE, desk.clock)


@pytest.mark.parametrize("step", ["settlement", "cancellation"])
@pytest.mark.parametrize("change", [_withdraw, _hold, _need_claim, _forfeit, Desk.decline])
def test_a_batch_can_be_finished_and_restored_whatever_became_of_its_credit(desk, change, step):
    desk.dump()
    batch = desk.batch()
    change(desk)
    desk.waiting()
    desk.post(batch, step, **{"reason": "deleted"} if step == "cancellation" else {})
    assert [amount for *_, amount in desk.deducted()] == [300_00] * (step == "settlement")
    before = desk.http.get(f"/credit-batches/{batch}").json(), desk.deducted()
    assert desk.verify() == []
    desk.restore()
    assert desk.verify() == []
    assert (
        desk.http.get(f"/credit-batches/{batch}").json() | {"restored_at": None},
        desk.deducted(),
    ) == before


@pytest.mark.parametrize(
    ("change", "due"),
    [
        (lambda desk: desk.book(credit("-100.00", total="200.00", revision=2)), "200.00"),
        (lambda desk: desk.book(credit("50.00", total="350.00", revision=2)), None),
        *((change, "0.00") for change in (_withdraw, _hold, Desk.decline)),
    ],
)
def test_an_open_batch_warns_of_a_line_for_more_than_is_due(desk, change, due):
    batch = desk.batch()
    change(desk)
    shown = desk.http.get(f"/credit-batches/{batch}").json()
    assert (shown["lines"][0]["due"], shown["warnings"]) == (due, {"fallen": [f"{batch}-001"]} if due else {})
    settled = desk.post(batch, "settlement").json()
    assert (settled["lines"][0]["due"], settled["warnings"]) == (None, {})


@pytest.mark.parametrize("is_dump_settled", [False, True])
@pytest.mark.parametrize(
    ("change", "due"),
    [(id, ["300.00"]), (_withdraw, []), (_hold, []), (Desk.decline, ["300.00"]), (_need_claim, ["350.00"])],
)
def test_a_settled_batch_is_reversed_once_and_stays_so_after_a_restore(desk, change, due, is_dump_settled):
    desk.limits = CreditLimits(0, 0, "UTC") if change is _hold else desk.limits  # the restore books by these
    desk.dump()
    batch = desk.batch()
    change(desk)
    desk.post(batch, "settlement")
    if is_dump_settled:
        desk.dump()
    assert [desk.post(batch, "cancellation", reason="deleted").status_code for _ in range(2)] == [201, 200]
    waiting = desk.waiting()
    desk.restore()
    assert desk.post(batch, "cancellation", reason="deleted").status_code == 200
    assert [tuple(one) for _, *one in desk.deducted()] == [
        (f"{batch}-001", 300_00),
        (f"{batch}-001", -300_00),
    ]
    assert (desk.http.get(f"/credit-batches/{batch}").json()["state"], desk.verify()) == ("cancelled", [])
    assert list(desk.waiting().values()) == list(waiting.values()) == due
    if change is Desk.decline:
        assert desk.http.get("/credit-batches/next").json()["credits"][0]["caution"] == "declined"
        desk.decline()
        assert desk.waiting() == {}


@ON_BOTH
def test_one_line_is_reversed_while_its_credit_s_rise_is_in_an_open_batch(desk):
    desk.book(credit("20.00", period="2025-12"))
    desk.post(first := desk.batch(), "settlement")
    desk.book(credit("50.00", total="350.00", revision=2))
    second = desk.batch("K-2")
    assert desk.post(first, "cancellation", reason="deleted", lines=[f"{first}-001", "x"]).status_code == 404
    assert len(desk.deducted()) == 2
    left = desk.post(first, "cancellation", reason="deleted", lines=[f"{first}-001"]).json()
    assert (left["state"], [one["state"] for one in left["lines"]]) == ("settled", ["cancelled", "settled"])
    desk.post(second, "settlement")
    assert desk.waiting() == {CREDIT: "300.00"}
    desk.post(desk.batch("K-3"), "settlement")
    assert (desk.open_amounts(), desk.verify()) == ({CREDIT: "0.00", DECEMBER: "0.00"}, [])


def test_a_line_whose_reference_a_payout_has_used_is_settled_under_its_number(desk):
    desk.waiting()
    desk.settle(CREDIT, "150.00", f"{CREDIT}#1")
    desk.post(batch := desk.batch(), "settlement")
    assert (desk.deducted(), desk.waiting()) == ([(f"{batch}-001", f"{batch}-001", 150_00)], {})


def test_nothing_else_gives_the_customer_a_credit_of_an_open_batch(desk, tmp_path):
    batch = desk.batch()
    assert desk.http.get("/credits").json()[0]["reference"] is None
    assert desk.http.get(f"/credits/{CREDIT}").json()["batch"] == batch
    assert desk.http.get("/transfers?waiting=true").json() == []
    for how in ({"reason": "by transfer"}, {"document": "INV-1"}):
        body = {"settlement": "P-1", "credit": CREDIT, "amount": "300.00", **how}
        assert batch in desk.http.post("/subscriptions/S-1/settlements", json=body).json()["detail"]
    connector = CsvConnector(CsvSettings(file=tmp_path / "credits.csv"))
    transfer_credits(desk.engine, connector, "UTC", desk.clock)
    assert not (tmp_path / "credits.csv").exists()
    with pytest.raises(Conflict, match=batch):
        switch_issuer(desk.engine, ELSEWHERE, desk.clock, invoiced_here=True)
    connected = Desk(desk, connector=connector)
    assert connected.post(batch, "cancellation", reason="not-imported").json()["state"] == "cancelled"
    assert connected.make("K-2", {CREDIT: "300.00"}).status_code == 409
    transfer_credits(desk.engine, connector, "UTC", desk.clock)
    assert desk.http.get("/credit-batches/next").json()["credits"][0]["caution"] == "sent"


def test_garant_s_own_invoices_get_no_batches(desk):
    assert Desk(desk, RULES).make(credits={CREDIT: "300.00"}).status_code == 409


async def test_billing_does_not_start_with_its_own_invoices_while_a_batch_is_open(desk, topics, tmp_path):
    batch = desk.batch()
    with pytest.raises(Conflict, match=f"{batch}; settle or cancel it with GARANT_BILLING_INVOICED_BY=api"):
        await serve(make_settings(str(desk.engine.url), invoiced_by="garant"), topics, tmp_path, desk.clock)


def test_a_cancelled_batch_returns_its_credits_and_keeps_its_numbers(desk):
    first = desk.batch()
    assert desk.post(first, "cancellation").status_code == 422
    assert [desk.post(first, "cancellation", reason="deleted").status_code for _ in range(2)] == [201, 200]
    assert [desk.post(first, step).status_code for step in ("settlement", "downloads")] == [409, 409]
    second = desk.batch("K-2")
    assert (first != second, len(f"{second}-001")) == (True, 21)
    assert {one["state"] for one in desk.http.get("/credit-batches").json()} == {"open", "cancelled"}
    assert [one.event.amount for one in desk.published()] == [300_00, 0, 0, 0]


def test_rejected_lines_return_to_the_list_and_an_interrupted_settlement_goes_on(desk, monkeypatch):
    for month in ("2025-10", "2025-12"):
        desk.book(credit("20.00", period=month))
    batch, settle = desk.batch(), store.settle_credit
    assert desk.post(batch, "settlement", rejected=["typo"]).status_code == 404
    with monkeypatch.context() as patch:
        patch.setattr(store, "settle_credit", lambda *a, **k: 1 / 0 if desk.deducted() else settle(*a, **k))
        with pytest.raises(ZeroDivisionError):
            desk.post(batch, "settlement", rejected=[f"{batch}-003"])
    assert desk.post(batch, "settlement", rejected=[f"{batch}-001"]).status_code == 409
    done = desk.post(batch, "settlement", rejected=[f"{batch}-003"]).json()
    assert (done["state"], done["totals"], desk.waiting()) == (
        "settled",
        {"CHF": "320.00"},
        {DECEMBER: "20.00"},
    )
    assert [row["amount"] for row in desk.rows(batch)] == ["300.00", "20.00"]


def test_a_restore_brings_an_open_batch_back_before_its_credit(billing):
    (desk := Desk(billing)).start()
    desk.dump()
    desk.book(credit("300.00"))
    rows = desk.rows(batch := desk.batch())
    desk.restore()
    restore_transfers(desk.engine, 1, 30_000, desk.clock)
    assert (desk.waiting(), desk.rows(batch)) == ({}, rows)
    desk.post(batch, "settlement")
    assert (desk.waiting(), desk.open_amounts()) == ({}, {CREDIT: "0.00"})


def test_a_lost_batch_s_numbers_are_not_used_again_and_a_restore_is_mentioned_for_a_month(desk):
    desk.dump()
    lost = desk.batch()
    desk.load_dump()
    with write_transaction(desk.engine) as connection:
        connection.execute(insert(restores).values(restored_at=desk.clock(), intact_until=desk.clock()))
    made = desk.make().json()
    assert (made["batch"] != lost, made["restored_at"]) == (True, "2026-01-15T12:00:00.000Z")
    desk.clock.now += 31 * DAY
    assert desk.http.get("/credit-batches/next").json()["restored_at"] is None


def test_the_list_is_planned_when_it_is_opened_unless_billing_must_wait(desk, tmp_path):
    def listed(**how):
        answer = Desk(desk, **how).http.get("/credit-batches/next").json()
        planned = [one["amount"] for one in desk.http.get("/transfers").json()]
        return answer["waits_for"], [one["amount"] for one in answer["credits"]], planned

    assert listed(connector=CsvConnector(CsvSettings(file=tmp_path / "credits.csv"))) == (None, [], [])
    assert listed(rules=RULES) == (None, [], [])
    assert listed() == (None, ["300.00"], ["300.00"])
    desk.book(credit("50.00", total="350.00", revision=2))
    assert listed(is_started=lambda: False) == ("start", [], ["300.00"])
    check_clock(desk.engine, desk.clock, 24)
    desk.clock.now += DAY
    assert listed() == ("clock", ["300.00"], ["300.00"])
    desk.clock.now -= DAY
    assert listed() == (None, ["350.00"], ["350.00"])


@ON_BOTH
def test_batches_are_listed_by_the_time_of_making(desk, monkeypatch):
    made = []
    for key in ("bbbbbb", "cccccc", "aaaaaa"):
        desk.clock.now += 1
        monkeypatch.setattr(store, "secrets", SimpleNamespace(token_hex=lambda _, key=key: key))
        made.insert(0, desk.batch(key))
        desk.post(made[0], "cancellation", reason="not-imported")
    assert [one["batch"] for one in desk.http.get("/credit-batches").json()] == made
    assert [one["batch"] for one in desk.http.get(f"/credit-batches?after={made[0]}").json()] == made[1:]


def test_a_batch_that_stays_open_needs_a_person(desk):
    desk.batch()
    assert desk.conditions() == set()
    desk.clock.now += 3 * DAY
    assert desk.conditions() == {"batch_open"}


def test_credits_that_should_wait_have_a_caution(desk):
    def cautions(rules):
        desk.waiting()
        return [
            one["caution"] for one in Desk(desk, rules).http.get("/credit-batches/next").json()["credits"]
        ]

    assert cautions(structs.replace(ELSEWHERE, quiet_minutes=15)) == ["quiet"]
    desk.book(credit("20.00", period="2025-12", at_end="forfeited"))
    desk.cancel("2026-01-01")
    assert cautions(ELSEWHERE) == [None, "lapses"]


def test_countries_and_currencies_are_kept_apart_for_the_tax(desk):
    def listed(**only):
        answer = desk.http.get("/credit-batches/next", params=only).json()
        assert (answer["currencies"], answer["countries"]) == (["CHF", "EUR"], ["DE", "FR"])
        return [one["country"] for one in answer["credits"]], answer["totals"]

    for number, country in ((2, "DE"), (3, "FR")):
        same = {"subscription": f"S-{number}", "account": f"A-{number}", "currency": "EUR"}
        desk.start(**same)
        desk.book(credit("20.00", **same))
        desk.http.put(f"/customers/A-{number}", json={"name": "Acme", "country": country})
    assert listed(currency="eur") == (["DE", "FR"], {"EUR": "40.00"})
    assert listed(currency="EUR", country="FR") == (["FR"], {"EUR": "20.00"})
    swiss, german = {CREDIT: "300.00"}, {"S-2/uptime/2025-11": "20.00"}
    for key, (credits, prefilled, tax, warnings) in enumerate(
        (
            (swiss, "", "8.1%", {}),
            (german, "", "19%", {}),
            (desk.waiting(), "", "mixed", {"countries": ["DE", "FR"]}),
            (swiss, "8.1%", "", {}),
        )
    ):
        desk.clock.now += 1
        made = desk.make(f"K-{key}", credits).json()
        assert (made["options"]["tax"], made["warnings"]) == (prefilled, warnings)
        desk.rows(made["batch"], tax=tax)
        desk.post(made["batch"], "cancellation", reason="not-imported")


@ON_BOTH
def test_one_file_has_the_tax_rate_of_each_country(desk):
    def rates(**options):
        return [one["*TaxType"] for one in desk.rows(batch, **XERO | options)]

    desk.name("Acme")
    for number, country in ((2, "DE"), (3, "FR")):
        same = {"subscription": f"S-{number}", "account": f"A-{number}"}
        desk.start(**same)
        desk.book(credit("20.00", **same))
        desk.http.put(f"/customers/A-{number}", json={"name": "Acme", "country": country})
    batch = desk.batch()
    for format in ("xero", "quickbooks"):
        refusal = desk.post(batch, "downloads", **XERO | {"format": format}, taxes={"FR": "20%"})
        assert "no tax rate is named for CH, DE;" in refusal.json()["detail"]
    assert len(desk.rows(batch, format="quickbooks", notation="dmy", taxes={})) == 3
    named = {"CH": "8.1%", "DE": "19%", "FR": "20%"}
    assert rates(taxes=named, tax="") == ["8.1%", "19%", "20%"]
    assert rates(tax="One") == ["One"] * 3
    assert rates(taxes={"DE": "7%"}) == ["8.1%", "7%", "20%"]
    details = desk.http.get(f"/credit-batches/{batch}").json()
    assert (details["taxes"], details["options"]) == (named | {"DE": "7%"}, XERO | {"item": ""})


def test_only_customers_without_a_country_get_the_plain_tax_rate():
    countries, named = {"A-1": "FR", "A-2": ""}, {"FR": "20%"}
    assert choose_taxes(countries, named, ImportOptions(**XERO)) == {"A-1": "20%", "A-2": XERO["tax"]}
    with pytest.raises(InvalidRequest, match="for customers without a country"):
        choose_taxes(countries, named, ImportOptions(format="xero"))


def test_the_credit_notes_keep_their_date_when_the_time_zone_changes(desk):
    batch = desk.batch()
    moved = Desk(desk, structs.replace(ELSEWHERE, zone="Pacific/Kiritimati"))
    shown = moved.http.get(f"/credit-batches/{batch}").json()["document_date"]
    assert moved.rows(batch)[0]["date"] == shown == "2026-01-15"


def test_the_files_have_the_makers_columns_and_signs(desk):
    batch = desk.batch()
    assert "these have none: A-1" in desk.post(batch, "downloads", **XERO).json()["detail"]
    desk.name('=Müller, "Söhne"')
    assert desk.http.get(f"/credit-batches/{batch}").json()["warnings"] == {
        "apostrophe": ['=Müller, "Söhne"']
    }
    assert (
        "needs: notation, account code, tax" in desk.post(batch, "downloads", format="xero").json()["detail"]
    )
    name, number, text = '\'=Müller, "Söhne"', f"{batch}-001", desk.rows(batch)[0]["text"]
    assert text == "Avoir\xa0: disponibilité en novembre\xa02025"
    (xero,) = desk.rows(batch, **XERO)
    assert {heading: cell for heading, cell in xero.items() if cell} == {
        **{"*ContactName": name, "*InvoiceNumber": number, "Reference": CREDIT, "*Description": text},
        **{
            "*InvoiceDate": "15/01/2026",
            "*DueDate": "15/01/2026",
            "*Quantity": "1",
            "*UnitAmount": "-300.00",
        },
        **{"*AccountCode": "090", "*TaxType": "20% (VAT on Income)", "Currency": "CHF"},
    }
    assert desk.rows(batch, **XERO | {"notation": "dmy-comma"})[0]["*UnitAmount"] == "-300,00"
    assert desk.rows(batch, format="quickbooks", notation="mdy", item="SLA") == [
        {"*CreditMemoNo": number, "*Customer": name, "*CreditMemoDate": "01/15/2026", "Memo": CREDIT}
        | {"Item(Product/Service)": "SLA", "ItemDescription": text, "ItemQuantity": "1", "ItemRate": "300.00"}
        | {"*ItemAmount": "300.00", "*ItemTaxCode": "", "Currency": "CHF"}
    ]
    desk.book(credit("50.00", total="350.00", revision=2))
    desk.clock.now += DAY
    assert desk.rows(batch, **XERO) == [xero]
    desk.post(batch, "settlement")
    assert desk.make("K-2").json()["options"] == XERO | {"item": ""}


@pytest.mark.slow
def test_more_credits_than_fit_into_a_batch_or_an_import_are_split(desk):
    desk.name("Acme")
    for number in range(2, 503):
        desk.start(f"S-{number}")
        desk.book(credit("1.00", subscription=f"S-{number}"))
    batch = desk.batch()
    listed = desk.http.get("/credit-batches/next").json()
    assert (listed["count"], listed["totals"], listed["more_after"]) == (2, {"CHF": "2.00"}, None)
    with ZipFile(
        io.BytesIO(desk.post(batch, "downloads", format="quickbooks", notation="dmy").content)
    ) as zip:
        assert [len(zip.read(name).splitlines()) for name in zip.namelist()] == [101] * 5
    assert desk.post(batch, "settlement").json()["totals"] == {"CHF": "799.00"}
    assert len(desk.waiting()) == 2


def test_whoever_opens_the_list_is_not_the_author_of_its_offsets(desk):
    desk.post(desk.batch(), "settlement")
    desk.book(credit("-100.00", total="200.00", revision=2))
    desk.book(credit("250.00", period="2025-12"))
    desk.http.get("/credit-batches/next", headers={"Garant-Author": "reader"})
    assert [one.author for one in desk.read(read_entries, "S-1") if one.is_offset] == [None, None]


def test_a_line_that_is_partly_reversed_says_how_to_reverse_the_rest(desk):
    desk.post(batch := desk.batch(), "settlement")
    part = {"settlement": "part", "credit": CREDIT, "amount": "-100.00", "document": f"{batch}-001"}
    assert desk.http.post("/subscriptions/S-1/settlements", json=part).is_success
    answer = desk.post(batch, "cancellation", reason="deleted")
    assert (answer.status_code, "settle the rest below zero" in answer.text) == (409, True)
