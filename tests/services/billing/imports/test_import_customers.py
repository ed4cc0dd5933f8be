"""One sheet brings subscriptions, billing addresses and contacts: each row wholly, or not at all."""

from __future__ import annotations

import io
import json
from unittest.mock import patch

import openpyxl
import pytest

from garant.client import BILLING, SUPPORT, RequestRefused, ServiceAway
from garant.client.billing.imports import APPLY_IMPORT, FINISH_HANDOVER
from garant.time import MINUTE
from services.billing.imports.contact_queue import queue_contacts, send_oldest
from services.billing.restore.invoices import hold_subscription
from services.billing.tables import contact_handovers
from shared.database import write_transaction
from shared.imports.customers.run_import import PreviewOutdated
from shared.web.peer_client import PeerAway, PeerClient
from tests.cli.kit.commands import garant, garant_json, run
from tests.services.billing.kit.basics import ON_BOTH
from tests.services.billing.kit.customer_imports import (
    ADDRESS,
    MUSTER,
    SERVICES,
    SOLD,
    codes,
    open_vendor,
    reach_support,
)

WITH_CONTACTS = (
    f"{SOLD},{ADDRESS},contacts",
    f"S-1,A-1,1200,year,2026-02-01,{MUSTER},Eva Muster <eva@muster.example>; it@muster.example",
)


@pytest.fixture
def vendor(billing, kind, tmp_path):
    with open_vendor(billing, kind, tmp_path) as vendor:
        yield vendor


def subscriptions():
    return {one["subscription"]: one for one in BILLING.get_all("/subscriptions")}


def contacts():
    return sorted((one["account"], one["name"], *one["addresses"]) for one in SUPPORT.get("/contacts"))


def workbook(*rows):
    book, file = openpyxl.Workbook(), io.BytesIO()
    for row in rows:
        book.active.append(row)
    book.save(file)
    return file.getvalue()


def test_files_as_people_save_them_give_what_a_clean_one_does(vendor):
    files = [
        f"{SOLD}\nS-0,A,1200.00,year,2027-02-01",
        "subscription;account;price;term;starts_on\nS-1;A;1200,00;year;2027-02-01",
        f"{SOLD}\nS-2,A,1'200.00,year,01.02.2027",
        f"{SOLD},name\nS-3,A,1200.00,year,2027-02-01,Müller AG".encode("cp1252"),
        workbook(SOLD.split(","), ["S-4", "A", 1200, "year", "2027-02-01"]),
        "Verträge\n\nVertrag;Kunden-Nr.;Preis;Abrechnung;Beginn\nS-5;A;Fr. 1’200.–;jährlich;1.2.2027",
        "N° de contrat;N° client;Prix (CHF);Périodicité;Début\nS-6;A;1 200,00;annuel;1er février 2027",
        "Contratto\tCodice cliente\tPrezzo\tPeriodicità\tInizio\nS-7\tA\t1.200,00\tannuale\t01.02.2027",
    ]
    assert [vendor.run(file).stdout for file in files] == [f"S-{n}: started\n" for n in range(len(files))]
    clean, *others = (one | {"subscription": ""} for one in subscriptions().values())
    assert (clean["price"], clean["starts_on"], clean["term"]) == ("1200.00", "2027-02-01", "year")
    assert others == [clean] * len(others)

    typed = f"{SOLD},target,Currency,Ends_on\nS-9,A,1200,year,2027-02-01,shop,EUR,31.12.2027"
    assert garant("subscription import -", typed=typed) == "S-9: started, ends on 2027-12-31\n"
    assert (subscriptions()["S-9"]["targets"], subscriptions()["S-9"]["currency"]) == (["shop"], "EUR")


def test_the_preview_of_a_file_that_is_not_unicode_shows_how_its_names_are_read(vendor):
    sheet = f"{SOLD},name\nS-3,A,1200.00,year,2027-02-01,Müller AG"
    assert "Read as Windows-1252, it has: Müller." in vendor.run(sheet.encode("cp1252"), "--dry-run").stderr
    assert "Unicode" not in vendor.run(sheet, "--dry-run").stderr


@ON_BOTH
def test_a_sheet_brings_addresses_and_contacts_and_changes_nothing_the_second_time(vendor):
    sheet = (
        f"{SOLD},targets,invoice_from,Firma,Strasse,PLZ,Ort,Land,USt-IdNr,E-Mail,Sprache,Kontakte",
        "S-1,A-1,4800,year,2025-04-01,shop,2026-01-01,Bäckerei GmbH,Weg 1,01067,Dresden,Deutschland,"
        'DE 136695976,Rechnung <b@baeck.example>,Deutsch,"Müller, Eva <Eva@baeck.example>; it@baeck.example"',
        "S-2,A-1,100,month,2026-02-01,,,,,,,,,,de,it@baeck.example",
    )
    preview = vendor.preview(*sheet)
    assert not subscriptions()
    assert not contacts()
    assert vendor.apply(*sheet, seen=preview.digest).rows == preview.rows
    stored = BILLING.get("/customers/A-1")
    wanted = {
        "postal_code": "01067",
        "country": "DE",
        "vat_number": "DE136695976",
        "email": "b@baeck.example",
    }
    assert stored.items() >= wanted.items()
    assert contacts() == [("A-1", "", "it@baeck.example"), ("A-1", "Müller, Eva", "eva@baeck.example")]
    assert {one["language"] for one in SUPPORT.get("/contacts")} == {"de"}
    assert vendor.issue_due() == []
    assert BILLING.get("/subscriptions/S-1/next-invoice")["term_start"] == "2026-04-01"

    def everything():
        return BILLING.get("/subscription-events", account="A-1"), SUPPORT.get("/contacts")

    before, again = everything(), vendor.apply(*sheet)
    assert (again.counts, codes(again), len(again.warnings)) == ({"unchanged": 2}, [[], []], 1)
    assert again.warnings[0].code == "no_targets"
    assert everything() == before
    garant("subscription cancel S-2 2027-01-01")  # takes the next number after those of the batch
    assert [one["sequence"] for one in everything()[0]] == [1, 2, 3]


def test_what_cannot_change_refuses_the_whole_row(vendor):
    vendor.run(f"{SOLD}\nS-1,A-1,100,month,2025-12-01")
    result = vendor.run(
        f"{SOLD},currency,{ADDRESS},contacts\nS-1,A-2,1200,year,2025-12-02,EUR,{MUSTER},eva@muster.example"
    )
    assert (result.exit_code, result.stdout) == (1, "")
    assert (
        "line 2: the term of S-1 is month and cannot change to year; correct the row, or end" in result.stderr
    )
    assert all(f"the {name} of S-1" in result.stderr for name in ("account", "currency", "starts_on"))
    assert subscriptions()["S-1"]["price"] == "100.00"
    assert (BILLING.get("/customers"), contacts()) == ([], [])


@pytest.mark.slow
def test_each_mistake_is_named_and_only_good_rows_are_applied(vendor):
    SUPPORT.put("/contacts/C-1", {"account": "B", "addresses": ["eva@b.example"], "language": "de"})
    sheet = {
        "S-1,A-1,1,200.00,year,2027-02-01,,,,,,,": ["malformed_row"],
        "S-2,A-2,100,year,03/04/2027,,,,,,,": ["ambiguous"],
        "S-3,A-3,100,weekly,2027-02-01,,,,,,,": ["unreadable"],
        "S-4,A-4,100,year,2027-02-01,2026-01-01,,,,,,": ["invalid"],
        "S-5,A-5,100,year,2027-02-01,,X,1,Y,CHE-111.111.111,,": ["invalid"],
        "S-6,A-6,100,year,2027-02-01,,X,1,Y,,eva@b.example,": ["contact_taken"],
        "S-7,A-7,100,year,2027-02-01,,,,,,,": ["duplicate"],
        "S-7,A-7,200,year,2027-02-01,,,,,,,": ["duplicate"],
        "S-8,A-8,100,year,2027-02-01,,X,1,Y,,,": ["account_disagrees"],
        "S-9,A-8,100,year,2027-02-01,,X,1,Z,,,": ["account_disagrees"],
        "S-10,,100,year,2027-02-01,,,,,,,": ["empty_cell"],
        "S-11,A-11,100 €,year,2027-02-01,,,,,,,CHF": ["currency_disagrees"],
        "S 12,A-12,100,year,2027-02-01,,,,,,,": ["unreadable"],
        "OK-1,A-13,100,year,2027-02-01,2028-01-31,X,,,,max@a.example,": [
            "ends_a_day_early",
        ],
        "OK-1,A-13,100.00,year,2027-02-01,2028-01-31,X,,,,max@a.example,": ["repeated_row"],
        "S-14,A-14,100,year,2027-02-01,,,,,,max@a.example,": ["contact_taken"],
    }
    lines = f"{SOLD},ends_on,name,postal_code,town,vat_number,contacts,currency", *sheet
    nothing = vendor.run("\n".join(lines), "--all-or-nothing")
    assert (nothing.exit_code, nothing.stdout, subscriptions()) == (1, "", {})
    assert "can mean 2027-03-04 or 2027-04-03" in nothing.stderr
    assert codes(vendor.apply(*lines)) == list(sheet.values())
    assert list(subscriptions()) == ["OK-1"]
    assert contacts() == [("A-13", "", "max@a.example"), ("B", "", "eva@b.example")]
    assert BILLING.get("/customers") == [{"account": "A-13", "name": "X"}]


def test_targets_are_found_by_name_and_unknown_ones_are_named(vendor):
    cells = ["Online Store", "shop api", "online store; API", "shopp", "Web shop", "Database"]
    sheet = f"{SOLD},targets", *(f"S-{n},A,1,year,2027-02-01,{cell}" for n, cell in enumerate(cells))
    result = vendor.run("\n".join(sheet))
    assert "line 5: no target 'shopp' is monitored; did you mean 'shop'?" in result.stderr
    assert "line 6: no target 'Web' is monitored" in result.stderr
    assert "line 7: several targets are named 'Database'; write one of their IDs: db-1, db-2" in result.stderr
    targets = [one["targets"] for one in subscriptions().values()]
    assert targets == [["shop"], ["shop", "api"], ["shop", "api"]]


@pytest.mark.slow
def test_differences_are_applied_or_named(vendor):
    vendor.apply(*WITH_CONTACTS)
    vendor.apply(f"{SOLD},ends_on", "S-2,A-2,100,month,2025-12-01,2026-06-01")
    garant("contact remove", SUPPORT.get("/contacts", address="it@muster.example")[0]["contact"])
    SUPPORT.put("/contacts/C-9", {"account": "A-1", "addresses": ["new@muster.example"], "language": "de"})
    result = vendor.run(
        "subscription,price,language,town,email,contacts,Notes,invoice form,ends_on\n"
        "S-1,1300,fr,Bern,,Eva Neu <eva@muster.example>; it@muster.example,x,x,\n"
        "S-2,100,fr",
        "--json",
    )
    report = json.loads(result.stdout)
    first, second = report["rows"]
    assert [one["column"] for one in first["changes"]] == ["price", "language", "town", "contacts"]
    assert [one["code"] for one in first["warnings"]] == ["contacts_kept", "contact_removed", "value_kept"]
    assert (second["outcome"], [one["code"] for one in second["warnings"]]) == (
        "unchanged",
        ["language_kept"],
    )
    assert [one["message"] for one in report["warnings"] if one["code"] != "no_targets"] == [
        "the column 'Notes' is unknown, and is not imported",
        "the column 'invoice form' is unknown, and is not imported; did you mean 'invoice_from'?",
    ]
    # It has not begun, so its first day has the new price.
    assert (subscriptions()["S-1"]["price"], subscriptions()["S-1"]["coming"]) == ("1300.00", [])
    assert subscriptions()["S-2"]["ends_on"] == "2026-06-01"
    stored = BILLING.get("/customers/A-1")
    assert (stored["town"], stored["language"], stored["email"]) == ("Bern", "fr", "billing@muster.example")
    assert contacts() == [("A-1", "", "new@muster.example"), ("A-1", "Eva Neu", "eva@muster.example")]


def test_an_old_invoice_from_does_not_lift_the_hold_after_a_restore(vendor):
    sheet = f"{SOLD},invoice_from", "S-1,A-1,100,month,2025-12-01,2026-01-01"
    vendor.apply(*sheet)
    with write_transaction(vendor.billing.engine) as connection:
        hold_subscription(connection, "S-1", vendor.billing.clock())
    assert codes(vendor.apply(*sheet)) == [["restored"]]


def test_nothing_is_applied_when_the_preview_is_outdated(vendor):
    seen = vendor.preview(*WITH_CONTACTS).digest
    garant("customer put A-1 --name Other --postal-code 1 --town Bern")
    with pytest.raises(PreviewOutdated):
        vendor.apply(*WITH_CONTACTS, seen=seen)
    assert not subscriptions()


@pytest.mark.slow
@pytest.mark.parametrize("away", ["billing", "support"])
def test_nothing_is_applied_while_a_service_is_away(vendor, away):
    with pytest.MonkeyPatch.context() as environment:
        environment.setenv(f"GARANT_{away.upper()}_URL", "nowhere")
        with pytest.raises(ServiceAway):
            vendor.apply(*WITH_CONTACTS)
    assert (subscriptions(), contacts()) == ({}, [])


def test_a_batch_that_fails_in_billing_leaves_nothing(vendor, monkeypatch):
    monkeypatch.setattr("services.billing.imports.contact_queue.queue_contacts", lambda *_: 1 / 0)
    with pytest.raises(RequestRefused):
        vendor.apply(*WITH_CONTACTS)
    assert (subscriptions(), BILLING.get("/customers"), contacts()) == ({}, [], [])


@pytest.mark.slow
@pytest.mark.parametrize("failure", [ZeroDivisionError(), PeerAway("away")], ids=["crash", "support away"])
async def test_billing_completes_rows_whose_contacts_did_not_reach_support(vendor, failure):
    with patch.object(PeerClient, "request", side_effect=failure):
        if isinstance(failure, PeerAway):
            assert "contacts_follow" in [one.code for one in vendor.apply(*WITH_CONTACTS).warnings]
        else:
            with pytest.raises(RequestRefused):
                vendor.apply(*WITH_CONTACTS)
    assert (list(subscriptions()), contacts()) == (["S-1"], [])
    billing, support = vendor.billing, reach_support()
    billing.clock.now += MINUTE
    assert await send_oldest(billing.engine, support, billing.clock)
    assert not await send_oldest(billing.engine, support, billing.clock)
    assert contacts() == [("A-1", "", "it@muster.example"), ("A-1", "Eva Muster", "eva@muster.example")]


async def test_billing_keeps_no_contacts_that_support_has(vendor):
    vendor.apply(*WITH_CONTACTS)
    vendor.billing.clock.now += MINUTE
    assert not await send_oldest(vendor.billing.engine, None, vendor.billing.clock)


def test_support_knows_who_imported_the_contacts(vendor):
    vendor.apply(*WITH_CONTACTS, services=SERVICES._replace(billing=BILLING._replace(author="staff-1")))
    logged = [(one["action"], one["author"]) for one in SUPPORT.get("/activity")]
    assert logged == [("account.contacts_imported", "staff-1")]


def test_an_address_that_another_account_got_after_the_check_is_reported(vendor):
    def take_address(done, _total):
        if done == 1:
            SUPPORT.put("/contacts/B", {"account": "B", "addresses": ["it@muster.example"], "language": "de"})

    (row,) = vendor.apply(*WITH_CONTACTS, progress=take_address).rows
    taken = [one.values for one in row.warnings if one.code == "contact_taken"]
    assert taken == [{"address": "it@muster.example", "account": "B"}]
    assert contacts() == [("A-1", "Eva Muster", "eva@muster.example"), ("B", "", "it@muster.example")]


def test_contacts_that_support_refuses_are_reported_and_do_not_count_as_waiting(vendor):
    vendor.apply(SOLD, "S-1,A-1,1200,year,2026-02-01")
    body = {"rows": [{"subscription": "S-1", "contacts": [{"address": "a,b@@c.ch"}]}]}
    answer = BILLING.call(APPLY_IMPORT, body=body)
    assert (answer.handover, contacts()) == (None, [])
    assert "contact_refused" in str(answer.rows[0].model_dump()["warnings"])


def test_an_import_does_not_wait_for_a_support_service_that_hangs(vendor):
    with patch.object(PeerClient, "request", side_effect=PeerAway("away")) as request:
        vendor.apply(*WITH_CONTACTS)
        vendor.billing.clock.now += MINUTE
        body = {"rows": [{"subscription": "S-1", "contacts": [{"address": "new@muster.example"}]}]}
        assert BILLING.call(APPLY_IMPORT, body=body).handover is not None
    assert request.call_count == 1


async def test_a_program_may_send_waiting_contacts_itself(vendor):
    vendor.apply(f"{SOLD}", "S-1,A-1,1200,year,2026-02-01")
    body = {"rows": [{"subscription": "S-1", "contacts": [{"address": "it@muster.example"}]}]}
    with patch.object(PeerClient, "request", side_effect=PeerAway("away")):
        answer = BILLING.call(APPLY_IMPORT, body=body)
    SUPPORT.post("/contact-imports", {"contacts": answer.contacts})
    BILLING.call(FINISH_HANDOVER, answer.handover)
    vendor.billing.clock.now += MINUTE
    assert not await send_oldest(vendor.billing.engine, None, vendor.billing.clock)
    assert contacts() == [("A-1", "", "it@muster.example")]


def test_an_account_that_fills_several_batches_has_its_address_in_each(vendor, monkeypatch):
    monkeypatch.setattr("shared.imports.customers.batches._MAX_ROWS", 2)
    rows = [f"S-{n},A-1,100,month,2026-01-01,2026-01-01,{MUSTER if n == 4 else ',,,'}" for n in range(5)]
    sheet, steps = (f"{SOLD},invoice_from,{ADDRESS}", *rows), []
    assert len(vendor.preview(*sheet).emails) == 5
    assert vendor.apply(*sheet, progress=lambda *step: steps.append(step)).counts == {"started": 5}
    assert steps == [(done, 10) for done in (2, 4, 5, 7, 9, 10)]


def test_options_take_amounts_and_dates_as_people_write_them(vendor):
    garant("subscription start S-1 --account A --price 1'200.– --starts-on 1.2.2027 --target shop")
    garant("subscription cancel S-1 01.02.2028")
    shown = garant_json("subscription show S-1")
    assert (shown["price"], shown["starts_on"], shown["ends_on"]) == ("1200.00", "2027-02-01", "2028-02-01")
    assert "can mean" in str(run("invoice issue --through 03/04/2027").exception)


def test_a_quota_for_another_currency_is_asked_about_only_with_a_new_price(vendor):
    sheet = "subscription,account,price,currency,term,starts_on\nS-1,A,100000,JPY,month,2027-02-01"
    assert "JPY 1200000.00 a year would include 1200 support hours" in vendor.run(sheet).stderr
    assert vendor.run(sheet, "--confirm", "quota").stdout == "S-1: started\n"
    assert vendor.run(sheet).stdout == "S-1: unchanged\n"
    assert "2400 support hours" in vendor.run("subscription,price\nS-1,200000").stderr


async def test_contacts_that_fail_unexpectedly_are_kept_and_hold_up_no_others(vendor):
    billing, support = vendor.billing, reach_support()
    with billing.engine.begin() as connection:
        connection.execute(contact_handovers.insert().values(handover="bad", contacts="{", queued_at=0))
        queue_contacts(connection, [], billing.clock)
    billing.clock.now += MINUTE
    while await send_oldest(billing.engine, support, billing.clock):
        pass
    with billing.engine.connect() as connection:
        assert [row.handover for row in connection.execute(contact_handovers.select())] == ["bad"]
