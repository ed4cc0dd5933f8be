"""A credit that a decision of staff first makes claimable gets the full time for a claim.

The terms give 30 days. An outage of 30 hours ends on 11 November 2026, so its credit is due by 11 December.
"""

import asyncio
from decimal import Decimal
from types import SimpleNamespace

import pytest
from msgspec.structs import replace
from structlog.testing import capture_logs

from cli.outages.credit_report import print_credits
from garant.events import ClockAdvanced, Credit, ImportBatch
from garant.events.codec import encode, encode_entry
from garant.terms import BUILT_IN, Claim, CreditTerms, LateCredit, Plan
from garant.time import DAY
from services.audit.previews.credit_preview import preview_partition
from services.billing.credits.api.limit_preview import limit_preview_routes
from services.billing.credits.balances import compute_balances
from services.billing.credits.ledger import ReceivedCredit, book_credits, read_entries
from services.sla.runtime import renewed_deadlines
from services.sla.runtime.renewed_deadlines import apply_entry
from shared.kafka.blocking_reader import Record, read_topic
from shared.kafka.cloudevents import CLAIM_UNTIL
from shared.kafka.publish import publish_events
from shared.previews.fetch_preview import mark_held
from shared.topics import CREDITS
from tests.cli.kit.commands import garant
from tests.services.audit.kit.exclusions import excluded, withdrawn
from tests.services.billing.kit.basics import ON_BOTH, credit
from tests.services.billing.kit.customer_emails import post as post
from tests.services.billing.kit.restores import Restorable
from tests.services.billing.kit.service import TOKEN, run_service, wait_for
from tests.services.sla.kit.other_terms import promise, publish, subscribed
from tests.services.sla.kit.service import published, replayed, sla_service
from tests.services.sla.kit.story import changed, corrected, in_batch, instant, observed, started, state
from tests.services.sla.kit.support_story import answered, opened

TERMS = promise(outage=BUILT_IN.outage, credits=CreditTerms(claim=Claim(30)))
OUTAGE = ("2026-11-10 00:00", "2026-11-11 06:00")
DOWN, EXCLUDED, WITHDRAWN = corrected(*OUTAGE, "down"), excluded(*OUTAGE), withdrawn("2026-11-20 00:00")
EARLIER = corrected("2026-11-09 20:00", OUTAGE[0], "down")
IN_TIME, LATE, LATER = "2026-12-05 12:00", "2027-01-10 12:00", "2027-01-20 12:00"
STATED, RENEWED = "2026-12-11", "2027-02-09"


class Vendor:
    """Books what the SLA service would publish for a story."""

    def __init__(self, billing, *outages, before=(), terms=TERMS, close=True):
        self.billing, self.story = Restorable(billing.engine, billing.clock), subscribed(terms)
        self.story.record(*before)
        self.story.observe("2026-11-01 00:00", "2026-11-25 00:00", *outages)
        billing.clock.now = self.story.now
        for one in self.story.emitted:
            if isinstance(one, Credit):
                self.billing.book(one)
        if close:
            self.close()

    def close(self):
        self.record("2026-12-01 06:00", observed("2026-12-01 06:00"))

    def record(self, when, *events):
        billing, story = self.billing, self.story.at(when)
        billing.clock.now = story.now
        for event in events:
            story.entries.append(encode_entry(story.now, encode(event)))
            emitted, renewed = apply_entry(story.projection, len(story.entries) - 1, story.entries[-1])
            for one, data in (each for each in emitted if isinstance(each[0], Credit)):
                until = renewed.get(one.journal)
                headers = {CLAIM_UNTIL: str(until)} if until else {}
                billing.records.append(Record(0, len(billing.records), story.now, None, data, headers))
                received = ReceivedCredit(one, data, "test", renewal=until)
                book_credits(billing.engine, [received], billing.clock, billing.limits)

    def last_days(self):
        balances = compute_balances(self.billing.read(read_entries, "S-1"))
        return [str(one.claim_until) for one in balances if one.granted]


STORIES = {
    "withdrawn": ([OUTAGE], [EXCLUDED], [(LATE, WITHDRAWN)], RENEWED),
    "excluded no longer": ([OUTAGE], [EXCLUDED], [(LATE, excluded(*OUTAGE, "S-2"))], RENEWED),
    "corrected": ([], [], [(LATE, DOWN)], RENEWED),
    "corrected just in time": ([], [], [("2026-12-10 12:00", DOWN)], "2027-01-09"),
    "corrected in a batch": ([], [], [(LATE, replace(DOWN, batch=ImportBatch("B", 1)))], RENEWED),
    "time cut short": ([OUTAGE], [], [(IN_TIME, EXCLUDED), (LATE, WITHDRAWN)], RENEWED),
    "time let pass": ([OUTAGE], [], [(LATE, EXCLUDED), (LATER, WITHDRAWN)], STATED),
    "only raised": ([OUTAGE], [], [(LATE, corrected(OUTAGE[1], "2026-11-12 22:00", "down"))], "2026-12-12"),
    "only moved": ([OUTAGE], [], [(LATE, EARLIER)], STATED),
    "renewed and moved": ([], [], [(LATE, DOWN), (LATER, EARLIER)], RENEWED),
    "imported": ([], [], [(LATE, *in_batch(DOWN))], STATED),
    "imported and moved": ([], [], [(LATE, *in_batch(DOWN)), (LATER, EARLIER)], STATED),
}


@pytest.mark.parametrize("name", STORIES)
def test_only_a_credit_that_could_not_be_claimed_gets_new_time_also_after_a_restore(billing, name):
    outages, before, steps, expected = STORIES[name]
    empty = Restorable(billing.engine, billing.clock)
    empty.dump()
    vendor = Vendor(billing, *outages, before=before)
    for step in steps:
        vendor.record(*step)
    assert vendor.last_days() == [expected]
    empty.records = vendor.billing.records
    billing.clock.now += 90 * DAY
    empty.restore()
    assert vendor.last_days() == [expected]


@ON_BOTH
def test_later_revisions_keep_a_renewed_deadline_and_the_credit_can_be_claimed(billing, http):
    vendor = Vendor(billing)
    vendor.record(LATE, corrected("2026-11-10 00:00", "2026-11-10 05:00", "down"))
    vendor.record(LATER, *(changed("2026-11-01", price=price) for price in ("2000.00", "0.00", "1000.00")))
    assert vendor.last_days() == [RENEWED]
    (listed,) = http.get("/credits", params={"status": "claimable"}).json()
    assert billing.claim(listed["credit"])


def test_a_correction_that_waited_for_an_import_of_another_target_is_no_import(billing):
    vendor, batch = Vendor(billing), ImportBatch("by hand", 1)
    first, last = in_batch(*(corrected(*OUTAGE, "down", target=name) for name in ("x", "y")))
    vendor.record(LATE, first, replace(DOWN, batch=batch), last)
    assert vendor.last_days() == [RENEWED]


@pytest.mark.parametrize(("day", "expected"), [("11-10 20:00", "2026-11-15"), ("11-26 12:00", "2026-12-06")])
def test_time_that_runs_from_the_outage_runs_anew_from_the_close(billing, day, expected):
    short, terms = (
        ("2026-11-10 00:00", "2026-11-10 05:00"),
        promise(credits=CreditTerms(claim=Claim(5, None, "outage"))),
    )
    vendor = Vendor(billing, short, before=[excluded(*short)], terms=terms, close=False)
    event = withdrawn(f"2026-{day}")
    vendor.record("2026-11-26 12:00", event)
    vendor.close()
    assert vendor.last_days() == [expected]
    projection = Vendor(billing, short, before=[excluded(*short)], terms=terms, close=False).story.projection
    (change,) = preview_partition(projection, [event], instant("2026-11-26 12:00")).changes
    assert change.claim_until == expected


@pytest.mark.parametrize("name", STORIES)
def test_a_preview_names_the_deadline_that_will_be_booked(billing, http, capsys, name):
    outages, before, (*steps, (when, *events)), expected = STORIES[name]
    vendor = Vendor(billing, *outages, before=before)
    for step in steps:
        vendor.record(*step)
    billing.clock.now = instant(when)
    http.app.include_router(limit_preview_routes(billing.engine, billing.limits, billing.clock))
    client = SimpleNamespace(call=lambda route, body: route.read(http.post(route.path, json=body).json()))
    print_credits(mark_held(client, preview_partition(vendor.story.projection, events, instant(when))))
    assert (
        f"{'expired after' if expected < when else 'to be claimed by'} {expected}" in capsys.readouterr().out
    )


@pytest.mark.parametrize("record", ["{}", encode(credit("1.00", claim={"until": "soon"})).decode()])
def test_a_preview_refuses_what_is_no_credit(http, record):
    answer = http.post("/claim-deadlines/preview", json={"revisions": [[record, None]]})
    assert (answer.status_code, "no record of sla.credits" in answer.text) == (422, True)


async def test_the_customer_is_told_the_new_day_even_for_a_month_before_the_emails(post, billing):
    vendor = Vendor(billing, OUTAGE, before=[EXCLUDED])
    post.switch(credits=True)
    vendor.record(LATE, WITHDRAWN)
    assert "claim your credit by 9 February 2027" in await post.text()
    vendor.record(LATER, EXCLUDED)
    assert "claim your credit" not in await post.text()
    vendor.record("2027-03-01 12:00", WITHDRAWN)
    assert "claim your credit by 31 March 2027" in await post.text()


@pytest.mark.slow
async def test_the_new_day_travels_from_the_sla_service_to_billing_and_explain(
    topics, billing, tmp_path, monkeypatch
):
    billing.clock.now = instant(LATE)
    changes = ("2026-11-01 00:00", "up"), (OUTAGE[0], "down"), (OUTAGE[1], "up")
    history = [publish(TERMS), EXCLUDED, *(state(*one) for one in changes), observed(LATE), started()]
    await publish_events(topics, history, "/test")
    async with sla_service(topics, billing.clock) as sla:
        await sla.until(lambda: b"MonthClosed" in b"".join(published(topics)))
        await publish_events(topics, [WITHDRAWN], "/test")
        (record,) = await sla.until(lambda: list(read_topic(topics, CREDITS)))
    assert record.headers[CLAIM_UNTIL] == RENEWED
    assert published(topics) == replayed(topics)
    async with run_service(topics, str(billing.engine.url), tmp_path, billing.clock) as service:
        await wait_for(service.is_ready)
        (booked,) = await wait_for(lambda: service.request("GET", "/credits"))
        assert (booked["status"], booked["claim_until"]) == ("claimable", RENEWED)
        monkeypatch.setenv("GARANT_BILLING_URL", f"http://127.0.0.1:{service.port}")
        monkeypatch.setenv("GARANT_BILLING_TOKEN", TOKEN)
        assert f"claimed by {RENEWED}" in await asyncio.to_thread(garant, "explain", booked["credit"])


def test_a_late_response_gets_no_new_time(billing):
    support = replace(BUILT_IN.support, late_credit=LateCredit(Decimal(2)))
    vendor = Vendor(billing, terms=replace(TERMS, support=support))
    vendor.record(LATE, opened("2026-12-02 10:00", ticket="uptime/2026"), answered(LATE, "uptime/2026"))
    assert [one.headers for one in vendor.billing.records] == [{}] * len(vendor.billing.records) != []


FROM_OUTAGE = CreditTerms(claim=Claim(5, None, "outage"))


def test_a_rejected_withdrawal_gives_no_new_time(billing):
    outage = "2026-11-10 00:00", "2026-11-10 05:00"
    vendor = Vendor(billing, outage, terms=promise(credits=FROM_OUTAGE), close=False)
    vendor.record("2026-12-01 06:00", withdrawn("2026-12-01 06:00", id="unknown"))
    assert vendor.last_days() == ["2026-11-15"]


def close_with(event, terms):
    """Applies `event` as the entry that closes a November with corrected downtime."""
    story = subscribed(terms)
    story.observe("2026-11-01 00:00", "2026-12-01 00:00")
    story.record(corrected("2026-11-10 00:00", "2026-11-10 09:00", "down", "2026-11-20 00:00"))
    entry = encode_entry(instant("2026-12-01 06:00"), encode(event))
    with capture_logs() as logs:
        emitted, renewed = apply_entry(story.projection, len(story.entries), entry)
    return any(isinstance(one, Credit) for one, _ in emitted), renewed, [one["event"] for one in logs]


def test_a_credit_without_a_deadline_needs_no_new_one():
    terms = promise(credits=CreditTerms(claim=Claim(None)), plans={"b": Plan(credits=FROM_OUTAGE)})
    assert close_with(changed("2026-11-01", plan="b"), terms) == (True, {}, [])


def test_a_failure_to_renew_a_deadline_stops_no_credit(monkeypatch):
    monkeypatch.setattr(renewed_deadlines, "_find_claim", None)
    assert close_with(ClockAdvanced(), promise(credits=FROM_OUTAGE)) == (
        True,
        {},
        ["sla.deadline.not-renewed"],
    )
