"""A new IBAN alerts staff, and its history can be read."""

import asyncio

import pytest
from msgspec.structs import replace

from cli.local.programs import DEMO_SELLER
from garant.client import BILLING, STATUS, SUPPORT
from services.billing.customers.seller.jobs import IbanWatch
from services.billing.tables import BILLING_DATABASE, activity, iban_changes
from shared.database.schema import apply_migrations
from shared.web.peer_client import PeerAway, PeerClient
from tests.cli.kit.commands import TOKEN, garant, garant_json
from tests.kit.broken_steps import break_for, retry_set_aside
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import DEFAULT_RULES, ON_BOTH, Billing
from tests.services.console.kit.console import new_console, sign_in
from tests.services.status.kit.alert_emails import add, bodies, emails

OLD, NEW = "CH4431999123000889012", "CH9300762011623852957"


def watch(engines, rules=DEFAULT_RULES, token=TOKEN):
    clients = PeerClient(SUPPORT.url, lambda: token, ""), PeerClient(STATUS.url, lambda: TOKEN, "")
    return IbanWatch(engines["billing"], lambda: rules, *clients, SetClock())


def history():
    return [(one["author"], one["old"], one["new"]) for one in garant_json("seller history")]


@pytest.mark.slow
def test_a_stored_iban_alerts_people_once_also_if_support_was_away(engines, tmp_path):
    chat, program = (add(engines["status"], alerts=("target",), format=one) for one in ("slack", "json"))
    garant("seller set", str(DEMO_SELLER))
    garant(f"seller set --town Bern --iban {OLD}")
    garant(f"seller set --by anna --iban {NEW}")
    with pytest.raises(PeerAway):
        asyncio.run(watch(engines, token="").check())
    assert [len(bodies(engines["status"], one)) for one in (chat, program)] == [2, 0]
    for _ in range(2):
        asyncio.run(watch(engines).check())
    assert sorted(NEW in one.get_body(("plain",)).get_content() for one in emails(engines["support"])) == [
        False,
        True,
    ]
    assert history() == [("anna", OLD, NEW), ("bruno", None, OLD)]
    assert {one["subject"] for one in garant_json("activity --by anna")} == {"CHF", None}
    assert "IBAN" in garant("alert list")
    assert [one["about"]["type"] for one in STATUS.get("/alerts")] == ["iban.changed"] * 2
    browser = new_console(tmp_path, SetClock())
    sign_in(browser, "aude")
    assert f"<td>Anna</td><td>CHF</td><td>{OLD}</td><td>{NEW}</td>" in browser.get("/system/seller").text


def test_an_iban_that_was_in_the_file_for_one_invoice_is_found(engines, tmp_path):
    file, text = tmp_path / "seller.yaml", DEMO_SELLER.read_text()
    rules, billing = replace(DEFAULT_RULES, seller_file=file), Billing(engines["billing"], SetClock())
    file.write_text(text)
    ibans = watch(engines, rules)
    asyncio.run(ibans.check())
    assert emails(engines["support"]) == []
    billing.start()
    BILLING.put("/customers/A-1", {"name": "A", "postal_code": "8001", "town": "Zürich"})
    file.write_text(text.replace("CH44 3199 9123 0008 8901 2", NEW))
    assert billing.issue("2026-01-01", rules)
    file.write_text(text)
    asyncio.run(ibans.check())
    assert history() == [(None, NEW, OLD), (None, OLD, NEW), (None, None, OLD)]
    assert len(emails(engines["support"])) == 2


@ON_BOTH
def test_the_upgrade_takes_the_history_from_the_stored_sellers_without_alerts(engines):
    garant("seller set", str(DEMO_SELLER))
    garant(f"seller set --iban {NEW}")
    with engines["billing"].begin() as connection:
        activity.drop(connection)
        iban_changes.drop(connection)
        connection.exec_driver_sql("UPDATE alembic_version SET version_num = '20261230_reviews'")
        apply_migrations(connection, BILLING_DATABASE, "20261231_activity")
    asyncio.run(watch(engines).check())
    assert (history(), emails(engines["support"])) == ([("bruno", OLD, NEW), ("bruno", None, OLD)], [])


@pytest.mark.slow
def test_payment_instructions_are_recorded_and_announced_like_an_iban(engines):
    garant("seller set", str(DEMO_SELLER))
    garant("seller set --payment-instructions", "ACH 1")
    garant("seller set --by anna --payment-instructions", "ACH 2\nOr by check")
    asyncio.run(watch(engines).check())
    assert history()[:2] == [("anna", "ACH 1", "ACH 2\nOr by check"), ("bruno", None, "ACH 1")]
    texts = (one.get_body(("plain",)).get_content() for one in emails(engines["support"]))
    assert ["IBAN" in text for text in texts if "ACH 2 · Or by check" in text] == [False]
    assert "seller.instructions_changed" in {one["action"] for one in garant_json("activity --by anna")}


def test_an_alert_that_fails_unexpectedly_is_sent_later_and_holds_up_no_other(engines, monkeypatch):
    garant("seller set", str(DEMO_SELLER))
    garant(f"seller set --iban {NEW}")
    garant(f"seller set --iban {OLD}")
    ibans = watch(engines)
    with monkeypatch.context() as patched:
        break_for(patched, ibans, "_send", f"{OLD!r}, {NEW!r}")
        asyncio.run(ibans.check())
    sent = len(emails(engines["support"]))
    retry_set_aside()
    asyncio.run(ibans.check())
    assert len(emails(engines["support"])) == sent + 1 > 1
