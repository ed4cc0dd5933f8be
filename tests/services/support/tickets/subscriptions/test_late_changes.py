"""Support agrees with the SLA service after a late renewal and after a change of plan within a year."""

from datetime import date

import pytest
from msgspec.structs import replace
from sqlalchemy import update

from garant import events
from garant.events.terms import terms_event
from garant.terms import BUILT_IN, Plan
from garant.time import HOUR, MINUTE, format_instant
from services.support.tables import outgoing_emails
from services.support.tickets.subscriptions.remaining_quota import has_quota_on
from shared.database import write_transaction
from shared.topics import TOPIC_OF
from tests.kit.stored_terms import store_terms
from tests.services.sla.kit.story import Story, cancelled, changed, started
from tests.services.sla.kit.successors import MARKER
from tests.services.support.kit.basics import Inbox, email, open_ticket
from tests.services.support.kit.notifications import ANNA, Support

pytestmark = pytest.mark.parametrize("database", ["sqlite"], indirect=True)

TERMS = replace(BUILT_IN, plans={"free": Plan(quota=None), "hours": Plan(support=None)})
FIRST, TICKET = started(price="4000.00", starts_on="2026-01-01"), "/tickets/T-000001"


class Services:
    """Support, which gets what the real SLA projection emits."""

    def __init__(self, engine, clock):
        store_terms(engine, TERMS)
        self.support, self.inbox, self.sent = Support(engine, ANNA), Inbox(engine, clock), 0
        self.support.clock = clock
        self.story = Story().at(clock())
        self.story.record(MARKER, terms_event("1", date(2025, 1, 1), False, TERMS))

    def publish(self, *changes):
        """Publishes support's new ticket events, and then the `changes` of subscriptions."""
        recorded = self.inbox.events()[self.sent :]
        self.sent += len(recorded)
        emitted = self.story.at(self.inbox.clock()).record(*recorded, *changes, events.ClockAdvanced())
        known = [one for one in (*changes, *emitted) if type(one) in TOPIC_OF]
        self.support.consume(*known, recorded_at=format_instant(self.inbox.clock()))

    def list_emails(self):
        return [row.purpose for row in self.inbox.rows(outgoing_emails) if row.state != "cancelled"]


@pytest.fixture
def services(engine, clock):
    return Services(engine, clock)


@pytest.fixture
def uncovered(services, http):
    """A customer whose subscription has ended has written, and two hours of work are logged."""
    services.publish(FIRST, cancelled("2026-11-01"))
    services.inbox.receive_one(email("[serious] It is slow"))
    services.publish()
    http.post(f"{TICKET}/work", json={"minutes": 120, "kind": "account"}).raise_for_status()
    services.inbox.wait(30 * MINUTE)
    assert (http.get(TICKET).json()["sla_status"], services.list_emails()) == ("uncovered", ["uncovered"])
    return services


def deliver(services):
    with write_transaction(services.inbox.engine) as connection:
        connection.execute(update(outgoing_emails).values(state="accepted"))


@pytest.mark.parametrize(
    "renewal", [cancelled(None), started("S-2", price="4000.00", starts_on="2026-11-20")]
)
def test_a_late_renewal_gives_the_ticket_a_deadline_with_its_alerts(uncovered, http, renewal):
    deliver(uncovered)
    uncovered.publish(renewal)
    shown = http.get(TICKET).json()
    assert (shown["covered"], shown["sla_status"]) == (True, "waiting")
    assert (shown["subscription"], shown["quota"]["used_minutes"]) == (renewal.subscription, 120)
    assert [one["due_at"] for one in http.get("/worklist").json()["waiting"]] == [shown["due_at"]]
    assert uncovered.list_emails() == ["uncovered"]
    uncovered.inbox.wait(120 * HOUR)
    uncovered.publish()
    uncovered.support.write()
    assert (http.get(TICKET).json()["sla_status"], "missed" in uncovered.list_emails()) == ("overdue", True)


def test_an_email_that_calls_the_ticket_uncovered_is_replaced_if_it_has_not_left(uncovered):
    uncovered.publish(cancelled(None))
    assert uncovered.list_emails() == ["acknowledgement"]


def test_a_response_before_the_renewal_is_in_time_and_needs_no_acknowledgement(uncovered, http):
    http.post(f"{TICKET}/response", json={}).raise_for_status()
    uncovered.publish(cancelled(None))
    assert (http.get(TICKET).json()["response"], uncovered.list_emails()) == ("met", [])


def test_a_renewal_without_response_times_covers_the_ticket_without_a_deadline(uncovered, http):
    deliver(uncovered)
    uncovered.publish(replace(started("S-2", price="4000.00", starts_on="2026-11-20"), plan="hours"))
    shown = http.get(TICKET).json()
    assert (shown["subscription"], shown["without_support"], shown["due_at"]) == ("S-2", True, None)
    assert uncovered.list_emails() == ["uncovered"]


def test_an_upgrade_brings_a_quota_from_its_day(services, http, engine):
    services.publish(replace(FIRST, plan="free"))
    open_ticket(http)
    assert (http.get(TICKET).json()["quota"], http.get(TICKET).json()["has_quota"]) == (None, False)
    services.publish(changed("2026-11-10", plan=None), changed("2026-11-20", plan="free"))
    days = ("2026-11-09", "2026-11-10", "2026-11-25")
    for day, minutes in zip(days, (1, 2, 4), strict=True):
        work = {"minutes": minutes, "at": f"{day}T12:00:00Z", "kind": "account"}
        assert http.post(f"{TICKET}/work", json=work).json()["has_quota"] == (day != days[0])
    services.publish()
    quota = http.get(TICKET).json()["quota"]
    assert (quota["year_starts_on"], quota["quota_minutes"], quota["used_minutes"]) == ("2026-01-01", 240, 6)
    with engine.connect() as connection:
        assert not has_quota_on(connection, "S-1", date(2027, 1, 1))


def test_merged_work_of_a_predecessor_can_be_corrected_and_survives_a_move_back(services, http):
    services.publish(FIRST, started("S-9", "A-2"))
    old = services.inbox.receive_one(email("[limited] Question")).ticket
    http.post(f"/tickets/{old}/work", json={"minutes": 120, "kind": "account"}).raise_for_status()
    http.post(f"/tickets/{old}/response", json={})
    services.publish(cancelled("2026-11-29"), started("S-2", price="4000.00", starts_on="2026-11-29"))
    services.inbox.wait(72 * HOUR)
    ticket = services.inbox.receive_one(email("[down] Login", message_id="<2@demo.example>")).ticket
    services.publish()
    assert http.post(f"/tickets/{old}/merge", json={"ticket": ticket}).json()["ticket"] == ticket
    http.post(f"/tickets/{ticket}/work/corrections", json={"entry": "1", "minutes": 60}).raise_for_status()
    for account in ("A-2", "A-1"):
        ticket = http.post(f"/tickets/{ticket}/assign", json={"account": account}).json()["ticket"]
        services.publish()
    [year] = services.story.projection.history.subscriptions["S-1"].quota_years.values()
    assert year.used_minutes == 60
