"""Staff mark credits from imported history as paid before Garant."""

import pytest
from fastapi.testclient import TestClient

from garant.errors import InvalidRequest
from garant.events import CreditApproved
from services.billing.api import build_api
from services.billing.credits.ledger import read_entries
from services.billing.transfers.jobs import plan_transfers
from services.billing.transfers.store import count_to_deduct
from tests.cli.kit.commands import garant, run
from tests.services.billing.kit.basics import ON_BOTH, RULES, credit, lines
from tests.services.billing.kit.credits_only import program  # noqa: F401
from tests.services.billing.kit.findings import differences
from tests.services.billing.kit.restores import Restorable

OPEN, HELD, EXPIRED, CLAIMABLE, LATER = (f"S-1/uptime/2025-{month:02}" for month in range(7, 12))
UNPAID = {OPEN: "10.00", HELD: "20000.00", EXPIRED: "30.00", CLAIMABLE: "40.00"}


@pytest.fixture
def vendor(billing, kind):
    vendor = Restorable(billing.engine, billing.clock)
    vendor.start(starts_on="2025-01-01")
    if kind == "sqlite":
        vendor.dump()
    vendor.book(credit("10.00", period="2025-07"))
    vendor.book(credit("30.00", period="2025-09", claim={"until": "2025-10-31"}))
    vendor.book(credit("40.00", period="2025-10", claim={"until": "2026-03-31"}))
    vendor.book(credit("5.00", period="2025-11"))
    vendor.book(credit("20000.00", period="2025-08"))
    return vendor


def unpaid(http, day="2025-11-30"):
    return {one["credit"]: one["status"] for one in http.get(f"/paid-before?day={day}").json()["credits"]}


def mark(http, credits=UNPAID, key="K-1"):
    body = {"settlement": key, "credits": credits}
    return http.post("/paid-before", json=body, headers={"Garant-Author": "anna"}).json()


def approved(vendor):
    return {one.event.credit for one in vendor.published() if isinstance(one.event, CreditApproved)}


@ON_BOTH
def test_nothing_deducts_a_marked_credit_whatever_its_status(vendor, http):
    assert unpaid(http) == {OPEN: "open", HELD: "held", EXPIRED: "expired", CLAIMABLE: "claimable"}
    assert http.get("/paid-before?day=2025-12-01").json()["totals"] == {"CHF": "20085.00"}
    plan_transfers(vendor.engine, vendor.clock)
    assert mark(http) == mark(http) == {"credits": list(UNPAID), "skipped": {}}
    assert (unpaid(http), vendor.held(), approved(vendor)) == ({}, [], {OPEN, LATER})
    plan_transfers(vendor.engine, vendor.clock)
    assert vendor.read(count_to_deduct)[0] == 1
    assert lines(vendor.issue("2025-01-01")[0]) == [("fee", "1200.00"), (LATER, "-5.00")]
    settlements = [one for one in vendor.read(read_entries, "S-1") if one.kind == "settlement"]
    assert [(one.note, one.author) for one in settlements] == [("paid before Garant", "anna")] * 4
    logged = [(one["action"], one["subject"], one["account"]) for one in http.get("/activity").json()]
    assert sorted(logged) == [("credit.paid_before", one, "A-1") for one in UNPAID]
    assert differences(vendor) == []


def test_after_a_restore_each_can_be_undone_to_what_it_was(vendor, http):
    before = unpaid(http)
    mark(http)
    vendor.restore()
    assert (unpaid(http), approved(vendor), differences(vendor)) == ({}, {OPEN, LATER}, [])
    for one in UNPAID:
        (entry,) = http.get(f"/credits/{one}").json()["undoable"]
        body = {"credit": one, "entry": entry["sequence"], "author": "anna", "reason": "Not paid"}
        http.post("/settlements/undo", json=body)
    assert (unpaid(http), approved(vendor), differences(vendor)) == (before, {OPEN, LATER}, [])
    assert mark(http)["credits"] == []  # a late repeat does not overrule the undoing
    assert mark(http, key="K-2")["credits"] == list(UNPAID)


def test_a_later_decrease_approves_nothing_that_was_paid(vendor, http):
    mark(http)
    vendor.book(credit("-5.00", total="25.00", revision=2, period="2025-09", claim={"until": "2025-10-31"}))
    vendor.book(credit("-5.00", total="19995.00", revision=2, period="2025-08"))
    assert (vendor.open_amounts()[EXPIRED], approved(vendor), differences(vendor)) == (
        "-5.00",
        {OPEN, LATER},
        [],
    )


def test_a_changed_or_refused_credit_is_named_and_stops_no_other(vendor, http):
    vendor.book(credit("2.00", total="12.00", revision=2, period="2025-07"))
    answer = mark(http, {"S-9/uptime/2025-01": "1.00"} | UNPAID)
    assert answer["credits"] == [HELD, EXPIRED, CLAIMABLE]
    assert answer["skipped"][OPEN] == "12.00 is unpaid by now, not 10.00"
    assert "no credit" in answer["skipped"]["S-9/uptime/2025-01"]
    assert mark(http, {HELD: "0.00"}, "K-2")["credits"] == []


def test_a_credit_that_the_other_system_has_deducted_is_skipped(vendor, monkeypatch):
    def refuse(engine, connector, credit, *_):
        if credit == OPEN:
            raise InvalidRequest("INV-1 has settled it")

    monkeypatch.setattr("services.billing.credits.api.paid_before.ask_before_payout", refuse)
    api = build_api(vendor.engine, RULES, "t" * 40, vendor.clock, list, list, object())
    with TestClient(api, headers={"Authorization": f"Bearer {'t' * 40}"}) as http:
        assert mark(http) == {
            "credits": [HELD, EXPIRED, CLAIMABLE],
            "skipped": {OPEN: "INV-1 has settled it"},
        }


def test_the_command_marks_only_the_totals_that_it_has_shown(vendor, http, program):  # noqa: F811
    vendor.start("S-2", account="A-2", currency="EUR")
    outage = {"cause": "outage", "period": "2025-11-29T22:59:00.000Z"}
    vendor.book(credit("7.00", subscription="S-2", account="A-2", currency="EUR", **outage))
    command = f"credit paid-before 2025-11-30 --except {HELD}"
    preview = run(f"{command} --amount CHF=80.00")
    assert (EXPIRED in preview.stdout, HELD in preview.stdout, len(unpaid(http))) == (True, False, 5)
    assert "these 4 as paid, repeat with --amount CHF=80.00 --amount EUR=7.00" in str(preview.exception)
    assert "check --except" in str(run(f"{command}x").exception)
    command += " --amount CHF=80.00 --amount EUR=7.00"
    assert garant(command) == "marked as paid: 4 of 4\n"
    assert (garant(command), unpaid(http)) == ("nothing to mark before 2025-11-30\n", {HELD: "held"})


def test_the_ledger_names_what_has_expired_until_it_is_marked(vendor, http, program):  # noqa: F811
    last_line = garant("credit ledger S-1").splitlines()[-1]
    assert last_line == f"expired after 2025-10-31, and not owed: CHF 30.00 of {EXPIRED}"
    mark(http)
    assert "expired" not in garant("credit ledger S-1")
