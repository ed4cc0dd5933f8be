"""No invoice or email follows an import that its preview did not show, and terms that began before it wait
for a person."""

from __future__ import annotations

import json
from datetime import date
from itertools import takewhile

import pytest
from sqlalchemy import insert, select

from garant.client import BILLING, SUPPORT, RequestRefused
from garant.events import TargetStateChanged, TicketOpened, WorkLogged
from garant.money import format_amount
from garant.time import parse_instant
from services.audit.previews.credit_preview import preview_partition
from services.billing.invoices.schedule import HELD
from services.billing.invoices.waiting_terms import list_waiting_terms
from services.billing.restore.history import note_restore
from services.billing.restore.invoices import ask_for_confirmation, hold_subscription, is_restore_unconfirmed
from services.billing.subscriptions.state import fold_events
from services.billing.tables import invoice_emails
from services.support.tables import notifications
from shared.database import write_transaction
from shared.imports.customers.sla_preview import add_sla_preview
from tests.cli.kit.commands import garant, garant_json, run, serve_api
from tests.services.audit.kit.previews import add_previews
from tests.services.billing.kit.basics import ON_BOTH, credit, lines
from tests.services.billing.kit.customer_imports import ADDRESS, MUSTER, SOLD, build_status, open_vendor
from tests.services.billing.kit.seller import close_month
from tests.services.console.kit.console import new_console, sign_in
from tests.services.console.kit.customer_import import read_seen, send
from tests.services.sla.kit.story import Story
from tests.services.status.kit.targets import publish

HEADER = f"{SOLD},invoice_from,{ADDRESS}"


@pytest.fixture
def vendor(billing, kind, tmp_path):
    with open_vendor(billing, kind, tmp_path) as vendor:
        yield vendor


def shown(report, *states):
    chosen = (one for one in report.invoices if one.state in states)
    return sorted((one.subscription, str(one.term_start), one.total) for one in chosen)


def issued(invoices):
    return sorted((one.subscription, str(one.term_start), format_amount(one.total)) for one in invoices)


def recipients(vendor):
    emails = select(invoice_emails.c.recipient).where(invoice_emails.c.recipient.is_not(None))
    return sorted(vendor.billing.read(lambda connection: connection.scalars(emails).all()))


@pytest.mark.slow
@ON_BOTH
def test_the_preview_shows_exactly_what_the_invoice_run_issues(vendor):
    vendor.billing.start("OLD", account="A-1", price="100.00", term="month", starts_on="2025-12-01")
    vendor.billing.change_price("2025-12-17", "131.00", "OLD")
    vendor.billing.book(credit("33.27", subscription="OLD"))
    sheet = (
        HEADER,
        f"S-1,A-1,1200,year,2025-01-01,2026-01-01,{MUSTER}",
        "S-2,A-2,99.99,month,2023-12-15,,B,1,Bern,b@b.example",
        "S-3,A-3,100,month,2026-01-01,2026-01-01,,,,",
        "S-4,A-4,100,month,2025-06-01,2025-06-01,D,1,Bern,d@d.example",
        "S-5,A-5,100,month,2026-01-01,2026-01-01,E,1,Bern,",
    )
    preview = vendor.preview(*sheet)
    assert (BILLING.get("/invoices"), recipients(vendor)) == ([], [])
    held_back = [
        (one.subscription, one.state, one.count)
        for one in preview.invoices
        if one.state not in ("due", "later")
    ]
    assert held_back == [("S-2", "waiting", 26), ("S-3", "blocked", 1), ("S-4", "approval", 8)]
    assert "A-3 has no billing address" in vendor.run("\n".join(sheet), "--dry-run").stdout

    vendor.apply(*sheet, seen=preview.digest)
    invoices = vendor.issue_due()
    assert issued(invoices) == shown(preview, "due")
    assert [one[0] for one in issued(invoices)] == ["OLD", "OLD", "S-1", "S-5"]
    assert min(one.number for one in invoices) == "2026-000001"
    assert recipients(vendor) == [one.to for one in preview.emails] == ["billing@muster.example"] * 3
    assert issued(vendor.issue_due(32)) == [one for one in shown(preview, "later") if one[0] != "S-1"]

    (waiting,) = garant_json("invoice waiting")
    assert shown(preview, "waiting") == [("S-2", "2023-12-15", waiting["total"])]
    garant("invoice release S-2")
    released = vendor.issue_due()
    assert (len(released), format_amount(sum(one.total for one in released))) == (26, waiting["total"])


def test_the_preview_shows_settlements_final_invoices_and_refunds(vendor):
    vendor.apply(HEADER, *(f"S-{n},A-1,1200,year,2026-01-01,2026-01-01,{MUSTER}" for n in (1, 2, 3)))
    vendor.issue_due(0)
    sheet = "subscription,price,ends_on", "S-1,1565,", "S-2,1565,2026-02-01", "S-3,835,2026-02-01"
    preview = vendor.preview(*sheet)
    assert [(one.kind, one.price_settlement, one.total) for one in preview.invoices] == [
        ("invoice", "351.00", "2071.20"),
        ("final-invoice", "17.00", "18.40"),
        ("credit-note", "0.00", "18.38"),
    ]
    assert [one.subscription for one in preview.emails] == ["S-2", "S-3"]
    vendor.apply(*sheet)
    assert [total for *_, total in issued(vendor.issue_due(365))] == ["2071.20", "18.40"]
    assert [one["total"] for one in BILLING.get("/credit-notes")] == ["18.38"]


def test_the_preview_names_notifications_that_wait_for_a_contact_and_credits(vendor):
    waiting = {"notification": "terms/2/A-1", "kind": "terms", "account": "A-1", "state": "no-recipient"}
    with write_transaction(vendor.support) as connection:
        connection.execute(
            insert(notifications).values(**waiting, event="", recorded_at=0, next_attempt_at=0, reason="")
        )
    preview = vendor.preview(f"{SOLD},targets,contacts", "S-1,A-1,1,year,2025-06-01,shop,eva@muster.example")
    assert [(one.kind, one.to) for one in preview.emails] == [("terms", "eva@muster.example")]
    assert [one.code for one in preview.warnings] == ["credits_may_follow"]
    assert [event.subscription for event in preview.events] == ["S-1"]


@ON_BOTH
def test_terms_that_began_before_the_import_wait_while_later_ones_are_invoiced(vendor):
    result = vendor.run(
        f"{HEADER}\nS-1,A-1,310,month,2026-01-01,,{MUSTER}\nS-2,A-1,100,month,2026-01-15,,,,,"
    )
    assert "Invoices that wait for your decision: 2" in result.stderr
    assert vendor.issue_due() == []
    assert "nothing to issue" in garant("invoice issue --through 2026-01-31 --subscription S-1")
    vendor.billing.change_price("2026-01-22", "620.00")
    vendor.billing.book(credit("10.00"))
    (february,) = vendor.issue_due(20)
    assert lines(february)[:2] == [("fee", "620.00"), ("S-1/uptime/2025-11", "-10.00")]
    summary = {"subscriptions": 2, "terms": 2, "totals": [{"currency": "CHF", "total": "443.20"}]}
    assert BILLING.get("/waiting-invoices/summary") == summary

    with pytest.raises(RequestRefused, match="2 invoices are waiting now, not 1"):
        BILLING.post("/waiting-invoices/release", {"all": True, "terms": 1})
    assert run("invoice release").exit_code == 2
    assert "released: 1 billing period(s)" in garant("invoice release S-1")
    assert "elsewhere: 1 billing period(s)" in garant("invoice invoiced-elsewhere --all")
    assert "released: 0" in garant("invoice release --all")
    assert garant_json("invoice waiting") == []
    assert issued(vendor.issue_due()) == [("S-1", "2026-01-01", "335.10")]
    march, other = sorted(vendor.issue_due(28), key=lambda one: one.subscription)
    assert lines(march)[:2] == [("fee", "620.00"), ("price-settlement", "100.00")]
    assert str(other.term_start) == "2026-02-15"


def test_invoice_from_divides_the_waiting_terms(vendor):
    vendor.apply(HEADER, f"S-1,A-1,100,month,2025-01-01,,{MUSTER}")
    vendor.issue_due(20)
    assert vendor.run("subscription,invoice_from\nS-1,1.1.2026").stdout == "S-1: changed invoice_from\n"
    assert issued(vendor.issue_due()) == [("S-1", "2026-01-01", "108.10")]
    assert garant_json("invoice waiting") == []


def test_no_credit_note_goes_out_while_terms_of_an_ended_subscription_wait(vendor):
    vendor.apply(f"{HEADER},targets,ends_on", f"S-1,A-1,100,month,2025-11-01,,{MUSTER},shop,2025-12-01")
    vendor.billing.book(credit("10.00"))
    close_month(vendor.billing, "2025-11")
    vendor.issue_due()
    assert recipients(vendor) == []
    garant("invoice invoiced-elsewhere S-1")
    vendor.issue_due()
    assert [one["total"] for one in BILLING.get("/credit-notes")] == ["10.81"]


def test_the_preview_shows_the_credits_for_recorded_outages(vendor, topics, tmp_path):
    def at(day):
        return parse_instant(f"2025-{day}T00:00:00Z")

    states = {"05-01": "up", "05-10": "down", "05-12": "up"}
    publish(
        topics, *(TargetStateChanged("shop", at(day), state, at(day), ()) for day, state in states.items())
    )
    sheet = f"{SOLD},targets\nS-1,A-1,3650,year,2025-01-01,shop\nS-2,A-2,3650,year,2025-06-01,shop"
    credits = json.loads(vendor.run(sheet, "--dry-run", "--json").stdout)["credits"]
    assert [(one["credit"], one["after"]) for one in credits] == [
        ("S-1/outage/2025-05-10T00:00:00.000Z", "20.00")
    ]
    result = vendor.run(sheet, "--dry-run")
    assert "Total: CHF +20.00" in result.stdout
    assert result.stderr == ""
    ended = sheet.replace("targets", "targets,ends_on").replace("shop", "shop,2025-09-01")
    warnings = json.loads(vendor.run(ended, "--dry-run", "--json").stdout)["warnings"]
    assert [(one["code"], one["values"]) for one in warnings] == [
        ("credit_notes_follow", {"count": "1"}),
    ]

    console = new_console(tmp_path, vendor.billing.clock)
    sign_in(console, "bruno")
    with serve_api(add_previews(build_status(), topics), "status"):
        preview = send(console, ended)
        assert "have an end date and earn credits: 1." in preview.text
        result = send(console, ended, seen=read_seen(preview))
    assert "rows imported" in result.text
    assert "cover days in the past" not in preview.text + result.text


def test_the_preview_shows_the_credits_of_first_targets_from_the_start(vendor, topics):
    states = {"01": "up", "10": "down", "12": "up"}
    times = {parse_instant(f"2025-05-{day}T00:00:00Z"): state for day, state in states.items()}
    publish(topics, *(TargetStateChanged("shop", at, state, at, ()) for at, state in times.items()))
    publish(topics, *vendor.preview(SOLD, "S-1,A-1,3650,year,2025-01-01").events)
    vendor.apply(SOLD, "S-1,A-1,3650,year,2025-01-01")
    for options, credits in ((("--targets-from", "2026-01-01"), []), (("--targets-from-start",), ["20.00"])):
        result = vendor.run("subscription,targets\nS-1,shop", "--dry-run", "--json", *options)
        assert [one["after"] for one in json.loads(result.stdout)["credits"]] == credits


def test_the_preview_shows_the_warning_about_support_hours_that_a_later_end_causes(vendor):
    story = Story()
    story.at("2026-01-02 09:00")
    sheet = f"{SOLD},ends_on,contacts", "S-1,A-1,2000,year,2026-01-01,2026-01-10,eva@muster.example"
    for event in vendor.preview(*sheet).events:
        story.record(event)
    vendor.apply(*sheet)
    opened, worked = parse_instant("2026-01-09T09:00:00Z"), parse_instant("2026-01-12T09:00:00Z")
    story.at("2026-01-09 11:00").record(TicketOpened("A-1", "S-1", "T-1", "moderate", "account", opened))
    story.at("2026-01-12 11:00").record(WorkLogged("A-1", "T-1", "W-1", 120, worked))

    report = vendor.preview("subscription,ends_on,contacts", "S-1,,Max <max@muster.example>")
    preview = preview_partition(story.projection, report.events, vendor.billing.clock())
    emails = add_sla_preview(report, SUPPORT, preview.credited, preview.quota_warnings).emails
    assert [(one.kind, one.to) for one in emails] == [
        ("quota", "eva@muster.example"),
        ("quota", "max@muster.example"),
    ]


@pytest.mark.parametrize("is_released", [False, True])
def test_terms_from_before_the_import_are_blocked_drafts_after_a_restore(vendor, is_released):
    vendor.apply(f"{HEADER},ends_on", f"S-1,A-1,100,month,2025-11-01,,{MUSTER},2025-12-01")
    vendor.billing.book(credit("10.00"))
    if is_released:
        garant("invoice release S-1")
    with write_transaction(vendor.billing.engine) as connection:
        hold_subscription(connection, "S-1", vendor.billing.clock())
    vendor.issue_due()
    assert recipients(vendor) == []
    assert [(one["term_start"], one["blocked_by"]) for one in BILLING.get("/drafts")] == [
        ("2025-11-01", HELD)
    ]


def test_a_restore_asks_for_the_last_number_where_waiting_invoices_may_have_been_released(vendor):
    vendor.apply(HEADER, f"S-1,A-1,100,year,2025-11-01,,{MUSTER}")
    with write_transaction(vendor.billing.engine) as connection:
        ask_for_confirmation(connection, vendor.rules, vendor.billing.clock())
        assert is_restore_unconfirmed(connection)


def test_a_sheet_that_is_imported_again_after_a_restore_invoices_nothing_without_asking(vendor):
    with write_transaction(vendor.billing.engine) as connection:
        note_restore(connection, vendor.billing.clock())
    rows = (
        f"S-{n},A-1,100,year,2025-11-01,{day},{MUSTER}"
        for n, day in enumerate(("", "2025-11-01", "2026-11-01"))
    )
    vendor.apply(HEADER, *rows)
    vendor.issue_due()
    assert recipients(vendor) == []
    assert [one.subscription.id for one in vendor.billing.read(lambda c: list(list_waiting_terms(c)))] == [
        "S-0"
    ]
    assert [(one["subscription"], one["blocked_by"]) for one in BILLING.get("/drafts")] == [("S-1", HELD)]


def test_a_file_without_addresses_keeps_the_language_that_the_customer_was_given(vendor):
    sheet = f"{SOLD},language", "S-1,A-1,100,year,2026-02-01,en"
    vendor.apply(*sheet)
    BILLING.put("/customers/A-1", {"name": "M", "postal_code": "8000", "town": "Zürich", "language": "de"})
    assert vendor.apply(*sheet).counts == {"unchanged": 1}
    assert BILLING.get("/customers/A-1")["language"] == "de"


@pytest.mark.parametrize(
    ("term", "event", "starts"),
    [
        ("quarter", "SubscriptionStartedV2", ["2025-08-31", "2025-11-30", "2026-02-28", "2026-05-31"]),
        ("half-year", "SubscriptionStartedV2", ["2025-08-31", "2026-02-28"]),
        ("year", "SubscriptionStarted", ["2025-08-31"]),
    ],
)
def test_only_the_new_billing_periods_get_the_new_event(vendor, term, event, starts):
    preview = vendor.preview(SOLD, *(f"S-{n},A-1,300,{term},2025-08-31" for n in (1, 2)))
    garant(
        "subscription start S-1 --account A-1 --price 300 --starts-on 2025-08-31 --target shop --term", term
    )
    assert [one["event"]["type"] for one in BILLING.get("/subscription-events", account="A-1")] == [event]
    days = takewhile(lambda one: one[0] < date(2026, 8, 31), fold_events(preview.events[:1]).terms())
    assert [str(first) for first, _ in days] == starts
