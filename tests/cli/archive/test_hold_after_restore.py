"""What waits for a person after `garant restore`, and what the console says of backups."""

import re
import socket
from datetime import date

import pytest

from cli.archive.hold_after_restore import hold_after_restore
from cli.audit.checks.invoice_totals import compare_invoice_totals
from garant.client import BILLING, SUPPORT
from garant.client.billing.invoices import GET_HOLD, LIST_INVOICES
from garant.client.support.backups import REPORT_BACKUP
from garant.events.codec import encode
from garant.time import DAY, HOUR
from services.billing.app import issue_and_update_gauges
from services.billing.invoices.store import read_invoice
from services.billing.restore.database import restore_subscription_events
from services.billing.restore.hold import begin_restore
from services.billing.restore.invoices import confirm_restore
from services.billing.settings import BillingSettings
from services.billing.subscriptions.store import find_held_subscriptions, record_event
from services.support.installation.backups.review import BACKED_UP_AT
from services.support.tables import counters
from shared.database import upsert, write_transaction
from shared.database.outbox_check import PublishedEvent
from shared.security import backup_passphrase
from tests.cli.kit.commands import garant, refusal, run
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import ON_BOTH, RULES, Billing, credit, started
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.shared.kit import three_apis
from tests.shared.kit.apis import DATABASES

engines, kind = three_apis.engines, three_apis.kind
pytestmark = pytest.mark.slow
DUMPED_AT = SetClock()() - HOUR


@pytest.fixture
def billing(engines, monkeypatch, tmp_path):
    """A dump with the invoices 1 and 2, in which the second years of S-1 and S-2 are due."""
    monkeypatch.setenv("GARANT_HOME", str(tmp_path))
    for name, engine in engines.items():
        monkeypatch.setenv(DATABASES[name].setting, engine.url.render_as_string(hide_password=False))
    billing = Billing(engines["billing"], SetClock())
    billing.start("S-1")
    billing.start("S-2")
    billing.issue("2025-01-01")
    return billing


@pytest.fixture(autouse=True)
def _other_services_away(engines, monkeypatch):
    with socket.socket() as closed, monkeypatch.context() as environment:
        closed.bind(("127.0.0.1", 0))
        for name in ("SLA", "STATUS"):
            environment.setenv(f"GARANT_{name}_URL", f"http://127.0.0.1:{closed.getsockname()[1]}")
        yield


def issue(billing):
    billing.add_addresses()
    return issue_and_update_gauges(billing.engine, RULES, billing.clock)


def post(browser, path, **fields):
    return browser.post(path, data={"form": form_token(browser.get("/today").text), **fields})


@ON_BOTH
def test_invoicing_waits_for_a_plausible_number_and_goes_on_after_it(billing):
    assert "garant invoice resume" in hold_after_restore(DUMPED_AT)
    for reason, numbers in {
        "2026-000002 has been used": ("", "2026-000001"),
        "unlikely": ("2026-000500", "2027-000001", "2025-000009"),
        "like 2026-000123": ("5", "2026-000009, 2026-000003"),
    }.items():
        for number in numbers:
            assert reason in refusal("invoice resume --yes", number)
    assert "S-2: 1 billing period(s) from 2026-01-01" in run("invoice resume 2026-000005", typed="n").stdout
    assert issue(billing) == []
    garant("invoice resume 2026-000005 --yes")
    assert issue(billing) == ["2026-000006", "2026-000007"]
    assert "not paused" in refusal("invoice resume 2026-000009")


def test_resuming_says_so_if_nothing_is_to_be_issued(billing):
    last = issue(billing)[-1]
    hold_after_restore(DUMPED_AT)
    assert f"{last}.\nNothing is waiting to be issued.\nInvoicing" in garant("invoice resume --yes", last)


def test_voids_wait_for_the_last_number_after_a_switch_to_another_system(billing):
    garant("seller issuer other")
    assert "garant invoice resume" in hold_after_restore(DUMPED_AT)
    garant("invoice resume 2026-000005 --yes")
    assert BILLING.call(GET_HOLD) is None


def test_an_invoice_that_is_recorded_on_today_does_not_go_out_again(billing, tmp_path):
    billing.change_price("2025-07-01", "1500.00")
    hold_after_restore(DUMPED_AT)
    browser = new_console(tmp_path, SetClock())
    sign_in(browser, "bruno")
    assert "/today/invoicing" in browser.get("/today").text
    assert 'value="2026-01-01/S-1"' in browser.get("/today/invoicing").text
    sent = {"draft": "2026-01-01/S-1", "issued_on": "2026-01-15", "total": "1651.23"}
    assert "unlikely" in post(browser, "/today/invoicing/sent", number="2026-003000", **sent).text
    assert post(browser, "/today/invoicing/sent", number="2026-000003", **sent).status_code == 303
    assert [one.amount for one in BILLING.call(LIST_INVOICES)[-1].lines] == ["1500.00", "151.23"]
    assert post(browser, "/today/invoicing", last_number="2026-000003").status_code == 422
    assert post(browser, "/today/invoicing", last_number="2026-000003", checked="yes").status_code == 303
    assert issue(billing) == ["2026-000004"]
    assert "/today/invoicing" not in browser.get("/today").text


def test_today_lists_who_has_access_until_an_admin_confirms(billing, tmp_path):
    SUPPORT.put("/contacts/C-1", {"account": "A-1", "addresses": ["eva@customer.example"], "language": "de"})
    hold_after_restore(DUMPED_AT)
    browser = new_console(tmp_path, SetClock())
    for person, status in (("bruno", 403), ("ida", 303)):
        sign_in(browser, person)
        assert "2026-01-15" in garant("archive review")
        assert "/today/restore" in browser.get("/today").text
        assert "eva@customer.example" in browser.get("/today/restore").text
        assert post(browser, "/today/restore").status_code == status
    assert "/today/restore" not in browser.get("/today").text


def test_today_warns_of_a_missing_or_old_backup(engines, tmp_path, monkeypatch):
    browser = new_console(tmp_path, clock := SetClock())
    sign_in(browser)
    assert "#backup" not in browser.get("/today").text
    monkeypatch.setenv("GARANT_BACKUP_TARGET", "/backups")
    assert "no record of a backup" in browser.get("/today").text
    SUPPORT.call(REPORT_BACKUP)
    assert "Last backup" in browser.get("/system").text
    for age, is_old in ((36 * HOUR, False), (36 * HOUR + 1, True)):
        with write_transaction(engines["support"]) as connection:
            upsert(connection, counters, {"name": BACKED_UP_AT, "last": clock() - age})
        assert ("no backup since" in browser.get("/today").text) == is_old


def test_today_asks_for_another_machine_until_there_is_one_or_somebody_declines(engines, tmp_path):
    browser = new_console(tmp_path, SetClock())
    sign_in(browser)

    def list_steps(**report):
        SUPPORT.call(REPORT_BACKUP, body=report)
        assert browser.get("/system/backups").status_code == 200
        return re.findall(r'id="step-backup_(\w+)"', browser.get("/today").text)

    assert list_steps() == []
    assert list_steps(is_elsewhere=False, encryption="none") == list_steps() == ["place"]
    assert list_steps(is_elsewhere=True, encryption="none") == ["encryption"]
    assert list_steps(is_elsewhere=True, encryption="declined") == []
    assert list_steps(is_elsewhere=True, encryption="all") == []
    assert list_steps(is_elsewhere=False, encryption="all") == ["place"]
    post(browser, "/today/steps/backup_place/skip")
    assert list_steps() == []
    assert "On this machine only" in browser.get("/system").text


def test_today_asks_an_admin_for_the_passphrase_after_an_upgrade(engines, tmp_path, monkeypatch):
    monkeypatch.setenv("GARANT_HOME", str(tmp_path))
    backup_passphrase.await_confirmation(tmp_path, "several  random wörds")
    SUPPORT.call(REPORT_BACKUP, body={"is_elsewhere": True, "encryption": "secrets"})
    browser = new_console(tmp_path, SetClock())
    sign_in(browser, "olga")
    assert "step-backup_passphrase" in browser.get("/today").text
    assert post(browser, "/system/backups", passphrase="several  random wörds").status_code == 403  # noqa: S106
    sign_in(browser, "ida")
    refused = post(browser, "/system/backups", passphrase="other words").text  # noqa: S106
    assert ("isn’t the passphrase" in refused, "other words" in refused) == (True, False)
    assert not backup_passphrase.is_confirmed(tmp_path)
    for _ in range(2):  # a colleague had the form open too
        post(browser, "/system/backups", passphrase="several  random wörds ")  # noqa: S106
        assert "On from the next backup" in browser.get("/system/backups").text
    assert backup_passphrase.is_confirmed(tmp_path)
    assert "step-backup_passphrase" not in browser.get("/today").text
    activity = browser.get("/activity").text
    assert (activity.count("Confirmed the passphrase"), "wörds" in activity) == (1, False)


@ON_BOTH
def test_today_settles_what_a_total_shows_as_deducted_and_asks_about_any_other_total(billing, tmp_path):
    for subscription in ("S-1", "S-2"):
        billing.book(credit("350.00", subscription=subscription))
    hold_after_restore(DUMPED_AT)
    browser = new_console(tmp_path, SetClock())
    sign_in(browser, "bruno")

    def record(subscription, number, total, **more):
        sent = {"draft": f"2026-01-01/{subscription}", "issued_on": "2026-01-15", "total": total}
        return post(browser, "/today/invoicing/sent", number=number, **sent, **more)

    assert record("S-1", "2026-000003", "850.00").status_code == 303
    assert billing.open_amounts() == {"S-1/uptime/2025-11": "0.00"}
    ticked = {"total_confirmed": "2026-000004: 900.00"}
    asked = record("S-2", "2026-000004", "900.00").text
    assert "add up to CHF 850.00" in " ".join(asked.split())
    assert 'name="total_confirmed" value="2026-000004: 900.00"' in asked
    assert record("S-2", "2026-000004", "901.00", **ticked).status_code == 422
    assert record("S-2", "2026-000004", "900.00", **ticked).status_code == 303
    found = compare_invoice_totals(billing.engine, BillingSettings())
    assert [one.id for one in found] == ["unexplained-invoice:2026-000004"]
    garant("credit settle S-2/uptime/2025-11 300.00 --key 2026-000004/2 --document 2026-000004")
    assert list(compare_invoice_totals(billing.engine, BillingSettings())) == []


def test_a_final_invoice_is_recorded_on_today_with_its_deduction(billing, tmp_path):
    billing.change_price("2025-07-01", "1500.00")
    billing.cancel("2026-01-01")
    billing.book(credit("100.00"))
    hold_after_restore(DUMPED_AT)
    browser = new_console(tmp_path, SetClock())
    sign_in(browser, "bruno")
    assert 'value="2026-01-01/S-1"' in browser.get("/today/invoicing").text
    sent = {"draft": "2026-01-01/S-1", "issued_on": "2026-01-15", "total": "51.23"}
    assert post(browser, "/today/invoicing/sent", number="2026-000003", **sent).status_code == 303
    assert billing.open_amounts() == {"S-1/uptime/2025-11": "0.00"}
    assert 'value="2026-01-01/S-1"' not in browser.get("/today/invoicing").text


@ON_BOTH
@pytest.mark.parametrize("is_kafka_intact", [False, True])
def test_a_lost_subscription_that_is_entered_again_is_not_invoiced_without_asking(
    billing, tmp_path, is_kafka_intact
):
    last = issue(billing)[-1]
    event = started("S-3", starts_on="2026-01-10", term="month")
    with write_transaction(billing.engine) as connection:
        begin_restore(connection, RULES, billing.clock())
        lost = PublishedEvent(3, billing.clock(), billing.clock(), encode(event), event)
        restore_subscription_events(connection, [lost] if is_kafka_intact else [], RULES)
        confirm_restore(connection, last)
    billing.clock.now += 5 * DAY
    record_event(billing.engine, event, billing.clock)
    billing.start("S-4", starts_on="2026-01-16")
    billing.clock.now += 5 * DAY
    assert [billing.read(read_invoice, number).subscription for number in issue(billing)] == ["S-4"]
    browser = new_console(tmp_path, billing.clock)
    sign_in(browser, "bruno")
    assert "The customer may already have this invoice" in browser.get("/today").text
    assert "garant subscription invoice-from S-3" in browser.get("/invoices/next/S-3").text
    garant("subscription invoice-from S-3 2026-02-10")
    assert issue(billing) == []
    assert [str(one.term_start) for one in billing.issue("2026-02-10")] == ["2026-02-10"]


@pytest.mark.parametrize(("invoice_from", "is_held"), [(date(2026, 1, 1), True), (date(2026, 1, 2), False)])
def test_a_date_to_invoice_from_answers_only_for_the_periods_before_it(billing, invoice_from, is_held):
    with write_transaction(billing.engine) as connection:
        begin_restore(connection, RULES, billing.clock())
    for _ in range(2):  # a program may repeat its request
        record_event(billing.engine, started("S-3"), billing.clock, invoice_from=invoice_from)
    assert bool(billing.read(find_held_subscriptions)) == is_held


def test_the_last_look_before_invoices_leave_shows_the_bank_details(billing, tmp_path):
    address = {"name": "Muster AG", "street": "Weg", "postal_code": "8000", "town": "Zürich"}
    bank = {"accounts": {"CHF": "CH9300762011623852957"}, "payment_instructions": "Pay to Bank Muster"}
    BILLING.put("/seller", {**address, "country": "CH", "vat_number": "", **bank})
    hold_after_restore(DUMPED_AT)
    browser = new_console(tmp_path, SetClock())
    sign_in(browser, "bruno")
    for shown in (run("invoice resume 2026-000002", typed="n").stdout, browser.get("/today/invoicing").text):
        assert "CH9300762011623852957" in shown.replace(" ", "")
        assert "Pay to Bank Muster" in shown
