"""Nothing irreversible follows from a history that is still being entered."""

from decimal import Decimal

import pytest
from fastapi.testclient import TestClient
from msgspec.structs import replace

from garant.terms import LateCredit
from garant.time import DAY, HOUR, MINUTE, parse_instant
from services.billing.api import build_api
from services.billing.app import issue_and_update_gauges
from services.billing.credits.quiet_period import find_quiet_periods
from services.billing.invoices.credit_notes import list_credit_notes
from services.billing.invoices.store import read_invoice
from services.billing.runtime.change_cache import ChangeCache
from services.billing.settings import BillingSettings
from services.billing.subscriptions.store import record_event
from services.billing.transfers.jobs import plan_transfers, transfer_credits
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, RULES, credit, lines, raise_and_cancel
from tests.services.billing.kit.connectors import spreadsheet  # noqa: F401
from tests.services.billing.kit.missed_months import consume
from tests.services.billing.kit.seller import close_month, move_to, rules_with_seller
from tests.services.billing.kit.write_offs import LOST
from tests.services.sla.kit.other_terms import promise, run_november
from tests.services.sla.kit.story import cancelled, instant, started
from tests.services.sla.kit.support_story import answered, hours, opened

MINUTES = BillingSettings.model_fields["quiet_minutes"].default
QUIET = replace(RULES, quiet_minutes=MINUTES)


@pytest.fixture
def issue(billing):
    """A round of the service, some minutes later."""
    cache = ChangeCache()

    def run(minutes=0, rules=QUIET):
        billing.clock.now += minutes * MINUTE
        return issue_and_update_gauges(billing.engine, rules, billing.clock, cache=cache)

    return run


@pytest.fixture
def transfer(billing, spreadsheet):  # noqa: F811
    """A round of the service, some minutes later. Returns what the other system has."""

    def run(minutes=0):
        billing.clock.now += minutes * MINUTE
        plan_transfers(billing.engine, billing.clock)
        transfer_credits(billing.engine, spreadsheet.connector, "UTC", billing.clock, quiet_minutes=MINUTES)
        return [(row["kind"].split()[0], row["amount"]) for row in spreadsheet.rows()]

    return run


@pytest.fixture
def http(billing):
    api = build_api(billing.engine, QUIET, "token", billing.clock, list, list)
    with TestClient(api, headers={"Authorization": "Bearer token"}) as client:
        yield client


@pytest.fixture
def with_seller(billing, tmp_path):
    move_to(billing, "CH")
    return replace(rules_with_seller(tmp_path), quiet_minutes=MINUTES)


def enter_old_ticket(billing, rules=None):
    """S-1 has ended with November. On 10 December a ticket of 27 November is entered, which earns 60 until it
    is answered. Returns the story."""
    story = run_november(promise(support=hours(late_credit=LateCredit(Decimal(2)))))
    end = cancelled("2026-12-01")
    story.record(end)
    billing.clock.now = instant("2026-12-01 06:00")
    for event in (started(price="3000.00", term="month"), end):
        record_event(billing.engine, event, billing.clock)
    if rules:
        billing.issue("2026-11-01", rules)
    consume(billing, story.emitted)
    billing.clock.now = instant("2026-12-10 10:00")
    consume(billing, story.at("2026-12-10 10:00").record(opened("2026-11-27 15:00")))
    assert billing.open_amounts() == {"S-1/response/T-1": "60.00"}
    return story


@ON_BOTH
@pytest.mark.parametrize(("answered_at", "totals"), [("15:30", []), ("16:30", [64_86])])
def test_an_old_ticket_gets_a_credit_note_only_if_its_response_was_late(
    billing, issue, with_seller, answered_at, totals
):
    story = enter_old_ticket(billing, with_seller)
    assert issue(1, with_seller) == []
    consume(billing, story.record(answered(f"2026-11-27 {answered_at}")))
    assert issue(13, with_seller) == []
    issue(2, with_seller)
    assert [one.total for one in billing.read(list_credit_notes)] == totals


@ON_BOTH
@pytest.mark.parametrize(("answered_at", "rows"), [("15:30", []), ("16:30", [("credit", "60.00")])])
def test_another_system_is_asked_for_that_credit_note_only_then(billing, transfer, answered_at, rows):
    story = enter_old_ticket(billing)
    assert transfer(1) == []
    consume(billing, story.record(answered(f"2026-11-27 {answered_at}")))
    assert transfer(13) == []
    assert transfer(2) == rows


def test_a_line_is_lowered_at_once_and_raised_after_the_quiet_period(billing, transfer):
    billing.start()
    billing.book(credit("20.00"))
    assert (transfer(14), transfer(1)) == ([], [("deduct", "20.00")])
    billing.book(credit("-5.00", total="15.00", revision=2))
    assert transfer() == [("deduct", "15.00")]
    billing.book(credit("15.00", total="30.00", revision=3))
    assert (transfer(14), transfer(1)) == ([("deduct", "15.00")], [("deduct", "30.00")])
    billing.book(credit("-30.00", total="0.00", revision=4))
    assert transfer() == []


def test_a_cancellation_that_is_withdrawn_makes_no_credit_note(billing, transfer):
    billing.start()
    billing.book(credit("20.00"))
    assert transfer(15) == [("deduct", "20.00")]
    billing.clock.now += HOUR
    billing.cancel("2026-01-01")
    assert transfer() == [("deduct", "20.00")]
    billing.book(credit("-5.00", total="15.00", revision=2))
    assert transfer(1) == [("deduct", "20.00")]
    billing.cancel(None)
    assert transfer(15) == [("deduct", "15.00")]


def test_staff_see_the_wait_and_need_not_keep_to_it(billing, http, transfer):
    billing.start()
    billing.book(credit("20.00"))
    shown = [http.get(f"/credits/{CREDIT}").json(), *http.get("/credits").json(), *http.get("/drafts").json()]
    assert [one["quiet_until"] for one in shown] == ["2026-01-15T12:15:00.000Z"] * 3
    assert transfer() == []
    assert http.post("/transfers/retry", json={"credit": CREDIT}).json() == {"transfers": 1}
    assert transfer() == [("deduct", "20.00")]
    (invoice,) = billing.issue("2025-01-01", QUIET)
    assert (CREDIT, "-20.00") in lines(invoice)
    billing.clock.now += 15 * MINUTE
    assert http.get(f"/credits/{CREDIT}").json()["quiet_until"] is None


def await_second_year(billing, time):
    """The invoice of 2026 is due, and must be issued by 23:00 UTC on 1 January."""
    billing.clock.now = parse_instant("2025-12-01T12:00:00.000Z")
    billing.start()
    billing.issue("2025-01-01")
    billing.book(credit("7.00", period="2025-10"))
    close_month(billing, "2025-12")
    billing.clock.now = parse_instant(f"2026-01-{time}:00.000Z")


def deducted(billing, numbers):
    (number,) = numbers
    return [amount for name, amount in lines(billing.read(read_invoice, number)) if "/" in name]


@pytest.mark.parametrize("time", ["01T06:00", "09T06:00"], ids=["in time", "overdue before"])
def test_an_invoice_waits_for_the_second_correction(billing, issue, time):
    await_second_year(billing, time)
    billing.book(credit("500.00"))
    assert issue(10) == []
    billing.book(credit("-450.00", total="50.00", revision=2))
    assert issue(14) == []
    assert deducted(billing, issue(1)) == ["-7.00", "-50.00"]


@pytest.mark.parametrize(
    ("restrictions", "ends_on", "amounts"),
    [({}, "2027-01-01", ["-7.00"]), (LOST, None, ["-7.00"]), (LOST, "2027-01-01", ["-500.00", "-7.00"])],
)
def test_at_its_latest_time_an_invoice_leaves_a_changed_credit_out_unless_that_would_lose_it(
    billing, issue, restrictions, ends_on, amounts
):
    await_second_year(billing, "01T22:55")
    if ends_on:
        billing.cancel(ends_on)
    billing.book(credit("500.00", **restrictions))
    assert issue(4) == []
    assert deducted(billing, issue(1)) == amounts


def test_a_final_invoice_waits(billing, issue):
    raise_and_cancel(billing)
    close_month(billing, "2025-12")
    billing.clock.now += 8 * DAY
    billing.book(credit("33.27"))
    assert issue(14) == []
    assert deducted(billing, issue(1)) == ["-33.27"]


@ON_BOTH
def test_changes_that_never_pause_wait_for_a_day(billing):
    def quiet():
        return billing.read(find_quiet_periods, ["S-1", "S-2"], 600, billing.clock())

    billing.start()
    assert quiet() == {}
    began_at, ends = billing.clock(), []
    for revision, after_hours in enumerate((0, 9, 18, 27, 36, 45, 55), 1):
        billing.clock.now = began_at + after_hours * HOUR
        billing.book(credit("1.00", total=f"{revision}.00", revision=revision))
        ends.append({id: (one.ends_at - began_at) // HOUR for id, one in quiet().items()})
    assert ends == [{"S-1": 10}, {"S-1": 19}, {"S-1": 24}, {}, {}, {}, {"S-1": 65}]
    billing.clock.now -= 400 * DAY  # the clock had been wrong
    assert quiet() == {}
