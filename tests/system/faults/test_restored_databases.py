"""Each database is restored alone, and then all together, while Kafka is intact. See restore_story.py.

The cases share one installation. Each starts from where the last one ended, with its review confirmed.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from sqlalchemy import Table

from services.billing import tables as billing
from services.status import tables as status
from services.support import tables as support
from shared.database.recovery import REBUILT
from shared.kafka.blocking_reader import partition_offsets
from shared.topics import BILLING_CREDITS, CREDITS, SUBSCRIPTION_EVENTS, TICKET_EVENTS
from tests.kit.mail.servers import MailServer
from tests.kit.waiting import WITHIN_S, eventually
from tests.system.faults.backup_installation import DATABASES
from tests.system.faults.restore_story import (
    ERASED,
    OPTED_OUT,
    ROUNDS,
    STAYING,
    UNSUBSCRIBED,
    WAITING_TEXT,
    Vendor,
    running_vendor,
)
from tests.system.faults.wait_until_idle import wait_until_idle

pytestmark = [pytest.mark.scenario, pytest.mark.needs("initdb")]

TABLES = {"billing": billing.metadata, "support": support.metadata, "status": status.metadata}
_TICKET_FIELDS = (
    "ticket",
    "account",
    "severity",
    "kind",
    "status",
    "received_at",
    "responded_at",
    "response",
)


def rebuilt_tables(database: str) -> list[Table]:
    return [one for one in TABLES[database].sorted_tables if one.info["recovery"] == REBUILT["recovery"]]


def read_rebuilt(vendor: Vendor) -> dict[str, Any]:
    """The rows of all tables that are declared as rebuilt, without their bookkeeping columns."""
    found = {}
    for database in DATABASES:
        tables = rebuilt_tables(database)
        rows = vendor.it.rows(database, *tables)
        for table in tables:
            ignored = dict.fromkeys(table.info.get("bookkeeping", ()))
            found[f"{database}.{table.name}"] = [row | ignored for row in rows[table.name]]
    return found


def read_accounts(vendor: Vendor) -> dict[str, Any]:
    """What the partly rebuilt tables must get back: each credit with its state, and each ticket with its
    verdict, work and incoming emails."""
    subscriptions = [one["subscription"] for one in vendor.get("billing", "/subscriptions")]
    work, emails = vendor.it.rows("support", support.work_entries, support.messages).values()
    return {
        "revisions": {one: vendor.it.credits(one) for one in subscriptions},
        "balances": {
            one["credit"]: (one["status"], one["granted"], one["open"], one["claimable"])
            for subscription in subscriptions
            for one in vendor.get("billing", f"/subscriptions/{subscription}/credits")
        },
        "tickets": [[one[name] for name in _TICKET_FIELDS] for one in vendor.get("support", "/tickets")],
        "work": [(one["ticket"], one["entry"], one["minutes"], one["at"]) for one in work],
        "emails": [(one["ticket"], one["sender"], one["subject"]) for one in emails if one["sender"]],
    }


def read_invoices(vendor: Vendor) -> dict[str, Any]:
    return {one["number"]: one for one in vendor.get("billing", "/invoices")}


def count_events(vendor: Vendor) -> Any:
    """The ends of the topics on which a credit, or a cause for one, would appear."""
    return partition_offsets(vendor.it.kafka, CREDITS, BILLING_CREDITS, SUBSCRIPTION_EVENTS, TICKET_EVENTS)


def wait_until_settled(vendor: Vendor) -> None:
    """Returns once Kafka has all leavers, and neither a topic nor a rebuilt table changes any more."""
    lists = {"billing": billing.leavers, "support": support.leavers, "status": status.former_subscribers}

    def is_settled() -> bool:
        before = read_rebuilt(vendor)
        leavers = [row for name, table in lists.items() for row in vendor.it.rows(name, table)[table.name]]
        wait_until_idle(vendor.it.kafka.bootstrap, check_billing=False)
        return all(row["is_published"] for row in leavers) and read_rebuilt(vendor) == before

    eventually(is_settled)


def wait_until_equal(read: Callable[[], Any], expected: Any) -> None:
    """Like `eventually`, but the failure shows what still differs."""
    deadline = time.monotonic() + WITHIN_S
    while (found := read()) != expected and time.monotonic() < deadline:
        time.sleep(0.3)
    assert found == expected


@pytest.fixture(scope="module")
def vendor(tmp_path_factory: pytest.TempPathFactory, mail: MailServer) -> Iterator[Vendor]:
    with running_vendor(tmp_path_factory.mktemp("installation"), mail) as vendor:
        vendor.live_through_story()
        yield vendor


@pytest.mark.parametrize(
    ("databases", "is_aligned"),
    [(["billing"], False), (["status"], False), (["support"], False), (DATABASES, False), (DATABASES, True)],
    ids=["billing", "status", "support", "all", "all-aligned"],
)
def test_a_restore_gets_back_what_kafka_has_and_harms_nobody(
    vendor: Vendor, databases: list[str], is_aligned: bool, subtests: pytest.Subtests
) -> None:
    it = vendor.it
    wait_until_settled(vendor)
    rebuilt, accounts, events = read_rebuilt(vendor), read_accounts(vendor), count_events(vendor)
    invoices, emails = read_invoices(vendor), vendor.count_emails()

    it.kill(*databases)
    it.restore(*databases)
    with subtests.test("the story has changed every rebuilt table since the dump"):
        dumped = read_rebuilt(vendor)
        restored = [name for name in rebuilt if name.partition(".")[0] in databases]
        assert [name for name in restored if dumped[name] == rebuilt[name]] == []
    if is_aligned:
        vendor.garant("archive align billing")
        vendor.garant("archive align support")
    it.start()

    with subtests.test("rebuilt tables are as they were"):
        wait_until_equal(lambda: read_rebuilt(vendor), rebuilt)
    with subtests.test("credits and tickets are as they were"):
        wait_until_equal(lambda: read_accounts(vendor), accounts)
    with subtests.test("the review opens"):
        check_review(vendor, databases)
    with subtests.test("a new post goes out, and nothing else does before the confirmation"):
        vendor.import_sheets()
        vendor.post_incident(f"News after email {emails}.")
        subjects = [email["Subject"] for one in STAYING for email in vendor.emails_to(one, since=emails)]
        assert subjects == ["Alpenblick: Trouble (investigating)"] * len(STAYING)
    with subtests.test("the confirmation lets the bulk email go"):
        vendor.garant("archive review --confirm")
        assert vendor.get("support", "/backups")["review"] is None
        if "support" in databases:
            eventually(lambda: all(vendor.emails_to(one, WAITING_TEXT, emails) for one in STAYING))
    with subtests.test("no invoice arises"):
        if "billing" in databases:
            enter_lost_invoices(vendor, invoices)
        vendor.garant("invoice issue")
        totals = {number: one["total"] for number, one in read_invoices(vendor).items()}
        assert totals == {number: one["total"] for number, one in invoices.items()}
    wait_until_settled(vendor)
    with subtests.test("no credit arises"):
        assert read_accounts(vendor) == accounts
        assert count_events(vendor) == events
        vendor.garant("verify")
    with subtests.test("whoever left stays out"):
        check_leavers(vendor, emails)


def check_review(vendor: Vendor, databases: list[str]) -> None:
    """Of the emails that wait in support's dump, only those to the people who stay are left. The notice of
    the late terms is written again for each contact, and waits too."""
    contacts = 2 * len(ROUNDS)  # of each customer's three, one was erased
    waiting = len(STAYING) + contacts if "support" in databases else 0
    expected = {"databases": sorted(databases), "is_kafka_intact": True, "waiting_emails": waiting}

    def read_review() -> Any:
        review = vendor.get("support", "/backups")["review"]
        return review and {name: review[name] for name in expected}

    wait_until_equal(read_review, expected)


def enter_lost_invoices(vendor: Vendor, invoices: dict[str, Any]) -> None:
    """Follows docs/operations/recover.md. Until then billing issues nothing, not even on request."""
    lost = [invoices[number] for number in sorted(invoices.keys() - read_invoices(vendor).keys())]
    assert [one["subscription"] for one in lost] == ["late-new", "late"]
    assert "garant invoice resume" in vendor.it.refusal("invoice", "issue")
    vendor.put_customer("late-new")  # the VAT depends on the address
    for one in lost:
        (fee,) = (line["amount"] for line in one["lines"] if line["kind"] == "fee")
        same = {name: one[name] for name in ("number", "subscription", "issued_on", "term_start", "total")}
        vendor.it.request("billing", "POST", "/lost-invoices", same | {"fee": fee})
    vendor.garant(f"subscription invoice-from late-new {lost[0]['term_start']}")
    vendor.garant(f"invoice resume {lost[-1]['number']} --yes")


def check_leavers(vendor: Vendor, since: int) -> None:
    """Nothing has gone to them after the relay's first `since` emails, and no table has an erased address."""
    eventually(lambda: not vendor.get("support", "/outbox?state=waiting"))
    sent = [
        (address, email["Subject"])
        for address in (*UNSUBSCRIBED.values(), *ERASED.values(), *OPTED_OUT.values())
        for email in vendor.emails_to(address, since=since)
        if address not in OPTED_OUT.values() or email["List-Unsubscribe"]  # they still get other notices
    ]
    assert sent == []
    stored = [
        (database, table)
        for database in DATABASES
        for table, rows in vendor.it.rows(database, *TABLES[database].sorted_tables).items()
        if any(address in str(rows) for address in ERASED.values())
    ]
    assert stored == []
