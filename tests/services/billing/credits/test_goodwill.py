"""Goodwill is given once, is paid like any credit, can be taken back, and survives a restore."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from fastapi.testclient import TestClient
from msgspec.structs import replace
from sqlalchemy import event

from cli.audit.checks.billing_credits import _compare_ledger, _Stored
from cli.audit.checks.verification import _read_ledger
from garant.events.codec import Undecodable, decode_credit, encode
from garant.money import Amount
from garant.time import DAY, MINUTE, format_instant
from services.billing.credits.api.goodwill import goodwill_routes
from services.billing.credits.ledger import read_entries
from services.billing.credits.limits import CreditLimits
from services.billing.gauges import read_ledger_figures
from services.billing.invoices.credit_notes import issue_credit_notes
from services.billing.invoices.write_offs import write_off_credits
from services.billing.restore.database import book_lost_credits
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, RULES, Billing, credit, lines
from tests.services.billing.kit.connectors import Spreadsheet, transfer
from tests.services.billing.kit.restores import Restorable, end_in_june
from tests.services.billing.kit.write_offs import LOST

LIMITS = CreditLimits(Amount(5_000), None, RULES.zone)
REQUEST = {"goodwill": "G-1", "subscriptions": ["S-1"], "amount": "20", "reason": "Sorry", "author": "anna"}


@pytest.fixture
def it(billing: Billing, http: TestClient) -> Restorable:
    """Has a subscription, a daily limit of 50.00, and the dump of an empty database."""
    it = Restorable(billing.engine, billing.clock)
    it.limits = LIMITS
    http.app.include_router(goodwill_routes(it.engine, LIMITS, it.clock))
    if it.engine.dialect.name == "sqlite":
        it.dump()
    it.start(starts_on="2026-01-01")
    return it


def give(http: TestClient, **changes: Any) -> dict[str, Any]:
    return http.post("/goodwill", json=REQUEST | changes).raise_for_status().json()


def give_one(http: TestClient, **changes: Any) -> str:
    return give(http, **changes)["credits"][0]["credit"]


def take_back(http: TestClient, id: str, **changes: Any) -> dict[str, Any]:
    body = {"credit": id, "reason": "Wrong customer", "author": "ben"} | changes
    return http.post("/goodwill/withdrawals", json=body).raise_for_status().json()


def verify(it: Restorable, **forged: Any) -> set[str]:
    stored = {one.sequence: _Stored(encode(one.event), 0) for one in it.published()}
    entries = [replace(one, **forged) for one in it.read(read_entries, "S-1")]
    return {one.kind for one in _compare_ledger(stored, entries)}


@ON_BOTH
def test_goodwill_is_previewed_given_once_and_deducted(it: Restorable, http: TestClient) -> None:
    preview = give(http, dry_run=True)
    assert (preview["totals"], preview["is_first"], it.published()) == ({"CHF": "20.00"}, True, [])
    assert give(http) == preview
    it.clock.now += DAY
    assert give(http) == preview | {"is_first": False, "is_repeat": True}
    (invoice,) = it.issue("2026-01-16")
    assert lines(invoice) == [("fee", "1200.00"), (preview["credits"][0]["credit"], "-20.00")]
    (logged,) = http.get("/activity").json()
    assert (logged["action"], logged["author"], logged["account"]) == ("credit.given", "anna", "A-1")


def test_a_preview_names_recent_goodwill_that_stands(it: Restorable, http: TestClient) -> None:
    def earlier(**changes: Any) -> str:
        return give(http, goodwill="G-3", dry_run=True, **changes)["credits"][0]["earlier"]

    outage = format_instant(it.clock())
    give(http)
    take_back(http, give_one(http, goodwill="G-2", amount="5"))
    assert earlier() == "20.00"
    it.clock.now += 31 * DAY
    assert (earlier(), earlier(at=outage)) == ("0.00", "20.00")


@pytest.mark.parametrize("other", [{"amount": "21"}, {"reason": "Other"}, {"subscriptions": ["S-2"]}])
def test_a_key_gives_nothing_else(it: Restorable, http: TestClient, other: dict[str, Any]) -> None:
    it.start("S-2")
    give(http)
    assert http.post("/goodwill", json=REQUEST | other).status_code == 409


@pytest.mark.parametrize(
    ("wrong", "message"),
    [
        ({"subscriptions": ["S-1", "S-9"]}, "no subscription S-9"),
        ({"subscriptions": ["S-1", "S-2"]}, "CHF, JPY"),
        ({"subscriptions": ["S-2"], "amount": "10.50"}, "no decimals"),
        ({"subscriptions": [], "target": "unused"}, "no subscription used"),
        ({"subscriptions": []}, "either"),
        ({"percent": "5"}, "either"),
        ({"amount": "0"}, "comes to 0"),
        ({"reason": "    "}, "reason"),
        ({"reason": "..."}, "reason"),
    ],
)
def test_a_wrong_request_gives_nothing(
    it: Restorable, http: TestClient, wrong: dict[str, Any], message: str
) -> None:
    it.start("S-2", currency="JPY")
    assert message in http.post("/goodwill", json=REQUEST | wrong).text
    assert it.published() == []


@ON_BOTH
def test_all_who_used_a_target_get_a_share_of_their_fee_then(it: Restorable, http: TestClient) -> None:
    it.start("S-2", starts_on="2026-01-01", currency="JPY", price="1000.00")
    it.start("S-3", starts_on="2026-01-01")
    it.start("S-free", starts_on="2026-01-01", price="0.00")
    it.start("S-later", starts_on="2026-01-11")
    it.change_price("2026-01-12", "2400.00")
    (target,) = http.get("/subscriptions/S-1").json()["targets"]
    given = give(http, subscriptions=[], target=target, at="2026-01-10T10:00:00Z", amount=None, percent="31")
    found = {one["subscription"]: (one["amount"], one["held"]) for one in given["credits"]}
    assert found == {"S-1": ("31.00", False), "S-2": ("26.00", False), "S-3": ("31.00", True)}
    assert [one["subscription"] for one in http.get("/held").json()] == ["S-3"]
    first, second, _ = (one["credit"] for one in given["credits"])
    assert take_back(http, first)["totals"] == {"JPY": "26.00"}
    assert http.get("/goodwill").json()["months"] == {"2026-01": {"CHF": "62.00", "JPY": "0.00"}}
    assert take_back(http, second, all=True)["totals"] == {"CHF": "62.00"}
    assert take_back(http, second, all=True)["is_repeat"]


def test_deducted_goodwill_is_taken_back_as_after_a_correction(it: Restorable, http: TestClient) -> None:
    id = give_one(http)
    it.issue("2026-01-15")
    assert take_back(http, id, dry_run=True)["credits"][0]["received"] == "20.00"
    assert it.open_amounts() == {id: "0.00"}
    take_back(http, id)
    assert give(http)["is_repeat"]
    assert it.open_amounts() == {id: "-20.00"}


def test_the_sla_service_and_goodwill_stay_apart(it: Restorable, http: TestClient) -> None:
    id = give_one(http)
    assert _read_ledger(it.engine).entries == {}
    assert it.book(replace(credit("1.00"), credit=id)) == "quarantined"
    assert it.book(credit("1.00")) == "booked"
    with pytest.raises(Undecodable):
        decode_credit(encode(replace(credit("1.00"), cause="goodwill")))
    body = {"credit": CREDIT, "reason": "Wrong", "author": "ben"}
    assert "is not goodwill" in http.post("/goodwill/withdrawals", json=body).text


@pytest.mark.parametrize("forged", [{"amount": 9_000}, {"total": 9_000}, {"note": "Else"}, {"author": "eve"}])
def test_verify_finds_changed_goodwill(it: Restorable, http: TestClient, forged: dict[str, Any]) -> None:
    give(http, amount="60")
    assert verify(it) == set()
    assert verify(it, **forged) == {"unpublished-entry", "unbooked-billing-event"}


@pytest.mark.parametrize("is_dumped", [True, False], ids=["in the dump", "empty database"])
@pytest.mark.parametrize("is_taken_back", [True, False], ids=["taken back", "standing"])
@pytest.mark.parametrize("state", ["open", "held", "released", "deducted", "declined"])
def test_goodwill_survives_a_restore(
    it: Restorable, http: TestClient, state: str, is_taken_back: bool, is_dumped: bool
) -> None:
    amount = "60" if state in ("held", "released") else "20"
    id = give_one(http, amount=amount)
    if is_dumped:
        it.dump()
    it.clock.now += MINUTE
    if state == "released":
        it.release(id)
    if state == "deducted":
        it.issue("2026-01-15")
    if state == "declined":
        assert http.post("/declines", json={"credits": [id], "author": "ben", "reason": "Overdue"}).json()[
            "credits"
        ]
    if is_taken_back:
        take_back(http, id)
        assert it.open_amounts() == {id: "-20.00" if state == "deducted" else "0.00"}
        assert it.published()[-1].event.total == 0

    def describe() -> object:
        record = http.get(f"/credits/{id}").json()
        revisions = [one | {"sequence": 0} for one in record["entries"] if one["revision"]]
        return record["status"], record["open"], record["event"], revisions, it.published(), verify(it)

    before = describe()
    it.clock.now += DAY
    it.limits = CreditLimits(None, None, RULES.zone)
    it.restore()
    book_lost_credits(it.engine, [], it.limits, it.clock)
    assert give(http, amount=amount)["is_repeat"]
    assert (describe(), verify(it)) == (before, set())


def test_restored_goodwill_uses_up_the_limit_before_a_later_credit(it: Restorable, http: TestClient) -> None:
    give(http, amount="40")
    it.clock.now += MINUTE
    assert it.book(credit("20.00")) == "held"
    it.restore()
    assert [one["credit"] for one in http.get("/held").json()] == [CREDIT]


def test_another_system_gets_the_line_and_loses_it_again(
    it: Restorable, http: TestClient, tmp_path: Path
) -> None:
    sheet, id = Spreadsheet(it, tmp_path / "credits.csv"), give_one(http)
    assert transfer(it, sheet.connector) is None
    assert "Geste commercial, 15" in sheet.file.read_text()
    take_back(http, id)
    assert transfer(it, sheet.connector) is None
    assert "20.00" not in sheet.file.read_text()


def test_a_leaver_gets_a_credit_note(it: Restorable, http: TestClient, tmp_path: Path) -> None:
    end_in_june(it, tmp_path)
    id = give_one(http, amount=None, percent="10")
    assert it.read(read_ledger_figures, []).goodwill == {"CHF": 1_000}
    assert issue_credit_notes(it.engine, it.rules, it.clock) == ["2026-000002"]
    assert it.open_amounts() == {id: "0.00"}


def test_declined_goodwill_is_not_reported_and_leaves_no_debt(it: Restorable, http: TestClient) -> None:
    id = give_one(http)
    it.decline(id)
    for step in (it.restore, lambda: take_back(http, id), it.restore):
        step()
        assert http.get("/goodwill").json()["total"] == {"CHF": "0.00"}
        assert (it.open_amounts(), it.published()[-1].event.total, verify(it)) == ({id: "0.00"}, 0, set())


def test_a_forfeited_credit_covers_goodwill_that_is_taken_back(it: Restorable, http: TestClient) -> None:
    it.start("S-2", term="month", price="20.00", starts_on="2025-12-01")
    it.cancel("2026-01-01", "S-2")
    it.cancel("2026-01-01")  # or it would be the successor
    it.clock.now -= 45 * DAY
    it.issue("2025-12-01")
    it.clock.now += 45 * DAY
    it.book(credit("50.00", period="2025-12", subscription="S-2", **LOST))
    write_off_credits(it.engine, ["S-2"], RULES, it.clock)
    it.settle(id := give_one(http, subscriptions=["S-2"]), "20.00")
    assert set(it.open_amounts("S-2").values()) == {"0.00"}
    take_back(http, id)
    assert it.open_amounts("S-2") == {"S-2/uptime/2025-12": "20.00", id: "-20.00"}


def test_neither_goodwill_nor_a_booking_reads_the_whole_ledger(it: Restorable, http: TestClient) -> None:
    steps = set()

    @event.listens_for(it.engine, "before_cursor_execute")
    def explain(_connection, cursor, statement, parameters, *_):
        if statement.startswith("SELECT"):
            steps.update(row[3] for row in cursor.execute(f"EXPLAIN QUERY PLAN {statement}", parameters))

    take_back(http, give_one(http))
    http.get("/goodwill").raise_for_status()
    it.book(credit("5.00"))
    it.decline()
    it.book(credit("5.00", period="2025-12"))
    scans = {step for step in steps if step.startswith(("SCAN ledger_entries", "SCAN write_offs"))}
    assert scans == {"SCAN ledger_entries USING INDEX only_goodwill"}


@pytest.mark.parametrize("id", ["a/b", "a/goodwill/b", "a/response", "a/response/b"])
def test_a_subscription_with_another_systems_id_gets_its_goodwill(
    it: Restorable, http: TestClient, id: str
) -> None:
    it.start(id)
    given = give_one(http, subscriptions=[id])
    assert [one.credit for one in it.read(read_entries, id)] == [given]
