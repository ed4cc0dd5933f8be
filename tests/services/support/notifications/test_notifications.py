"""Customers and staff are notified by email of what the SLA service finds: once, and with current figures."""

from __future__ import annotations

import dataclasses
from datetime import date
from typing import Any

import pytest
from msgspec.structs import replace
from sqlalchemy import Engine, update

from garant import events
from garant.client.support.contacts import Contact
from garant.terms import BUILT_IN
from garant.time import HOUR, MINUTE, SECOND, Instant, parse_instant
from services.support.notifications import write_notifications
from services.support.notifications.pending_notifications import list_pending
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from services.support.tickets import acknowledgements
from shared.database import read_transaction, write_transaction
from tests.kit.broken_steps import break_for
from tests.services.support.kit.notifications import (
    ANNA,
    BEAT,
    DUE,
    YEAR,
    Support,
    at,
    notice,
    subscribed,
    warned,
)


@pytest.fixture
def support(engine: Engine) -> Support:
    return Support(engine, ANNA)


def restored(percent: int, used: int, offset: int) -> events.QuotaRestored:
    return events.QuotaRestored("A-1", "S-1", YEAR, percent, used, 540, at(offset, 1))


def due(offset: int = 1, due_at: Instant = DUE) -> events.ResponseDue:
    return events.ResponseDue(
        "A-1", "S-1", "T-1", offset, "down", due_at, Instant(due_at - HOUR), "v", at(offset)
    )


def at_risk(offset: int = 2, ticket: str = "T-1") -> events.ResponseAtRisk:
    return events.ResponseAtRisk("A-1", "S-1", ticket, DUE, at(offset))


def missed(offset: int = 3) -> events.ResponseMissed:
    return events.ResponseMissed("A-1", "S-1", "T-1", DUE, at(offset))


def met(offset: int = 4) -> events.ResponseMet:
    return events.ResponseMet("A-1", "S-1", "T-1", DUE, DUE, at(offset))


def published(version: str = "v2") -> events.TermsPublished:
    return events.TermsPublished(version, date(2027, 1, 1), True, BUILT_IN)


def test_thresholds_that_one_entry_of_work_crossed_are_one_email_with_the_current_figures(
    support: Support,
) -> None:
    support.consume(warned(75, 500, index=1), warned(90, 500, index=2))
    assert support.write(SECOND) == []  # there may be more
    (id,) = support.write()
    assert id == "quota/S-1/2026-01-01/0/10/90/C-1"
    email = support.emails()[id]
    assert email.subject == "Vous avez utilisé 90 % de vos heures de support (S-1)"
    for figure in ("8 h 20 min (92 %)", "40 min", "31 décembre 2026", "Bonjour Anna Rochat"):
        assert figure in email.text
    assert email.recipients == ("anna@demo.example",)
    assert email.automatic == "auto-generated"
    assert email.message_id is not None
    assert email.message_id.endswith("@garant.example>")


def test_each_entry_that_crosses_a_threshold_is_notified_of(support: Support) -> None:
    support.consume(warned(75, 405, offset=10))
    support.write()
    support.consume(warned(90, 490, offset=20))
    subjects = [support.emails()[id].subject for id in support.write()]
    assert ["75 %" in subjects[0], "90 %" in subjects[1]] == [True, True]


def test_a_quota_that_was_restored_in_time_needs_no_email_until_it_is_crossed_again(support: Support) -> None:
    support.consume(warned(75, 405, offset=10), restored(75, 300, offset=11))
    assert support.write() == []
    support.consume(warned(75, 410, offset=12))
    assert support.write() == ["quota/S-1/2026-01-01/0/12/75/C-1"]


def test_nobody_is_notified_of_what_was_recorded_before_the_service_first_started(support: Support) -> None:
    history = (warned(75, 405, offset=1), due(), at_risk(), missed(), published(), notice())
    support.consume(*history, recorded_at="2025-12-31T23:59:59.999Z")
    assert support.write() == []
    assert support.states() == {}
    support.consume(warned(90, 490, offset=5))
    assert len(support.write()) == 1


def test_every_contact_who_wants_notifications_gets_one_in_their_language(support: Support) -> None:
    support.add(BEAT, Contact("C-3", "A-1", ("c@demo.example",), "", "it", notifications=False))
    support.add(Contact("C-4", "A-2", ("d@demo.example",), "", "it"))
    support.consume(warned(75, 405))
    support.write()
    greetings = {id.rpartition("/")[2]: email.text[:9] for id, email in support.emails().items()}
    assert greetings == {"C-1": "Bonjour A", "C-2": "Guten Tag"}


def test_without_a_recipient_a_notification_waits_until_there_is_one(engine: Engine) -> None:
    support = Support(engine)
    support.consume(warned(75, 405))
    assert support.write() == []
    with read_transaction(engine) as connection:
        (pending,) = list_pending(connection, 10)
    assert (pending.state, pending.account, pending.kind) == ("no-recipient", "A-1", "quota")
    support.add(ANNA)
    assert len(support.write(MINUTE)) == 1


def test_a_warning_that_found_no_recipient_within_its_year_is_cancelled(engine: Engine) -> None:
    support = Support(engine)
    support.consume(warned(75, 405))
    support.write()
    support.add(ANNA)
    support.clock.now = parse_instant("2026-12-31T23:00:00.000Z")  # midnight in Zurich
    assert support.write() == []
    assert list(support.states().values()) == ["cancelled"]


@pytest.mark.parametrize("is_closed", [False, True])
def test_staff_who_are_named_later_are_told_of_missed_responses_to_open_tickets_only(
    engine: Engine, is_closed: bool
) -> None:
    support = Support(engine, staff="")
    support.open_ticket()
    support.consume(due(), missed())
    assert support.write() == []
    if is_closed:
        support.record(events.TicketClosed("A-1", "T-1", support.clock()))
    support.settings = SupportSettings(staff="staff@garant.example")
    assert len(support.write(MINUTE)) == (0 if is_closed else 1)


def test_a_new_contact_is_told_of_the_terms_in_force_only_and_of_none_after_the_subscription(
    engine: Engine,
) -> None:
    support = Support(engine)
    support.consume(subscribed(YEAR), published(), notice())
    newer = date(2028, 1, 1)
    support.consume(replace(published("v3"), effective_on=newer))
    support.consume(replace(notice(2, "v3"), effective_on=newer))
    support.write()
    support.add(ANNA)
    support.clock.now = parse_instant("2027-12-31T23:00:00.000Z")  # midnight in Zurich
    assert support.write() == ["terms/v3/A-1/C-1"]
    support.consume(
        replace(notice(3, "v4"), effective_on=newer), replace(published("v4"), effective_on=newer)
    )
    support.consume(events.SubscriptionCancelled("A-1", "S-1", newer))
    assert support.write() == ["terms/v3/A-1/C-1"]
    assert support.states() == {
        "terms/v2/A-1": "cancelled",
        "terms/v3/A-1": "written",
        "terms/v4/A-1": "cancelled",
    }


@pytest.mark.parametrize(
    ("ends_on", "last_day", "follows"),
    [(None, "27 février 2027", "le 28 février 2027"), (date(2026, 12, 1), "30 novembre 2026", "la fin de")],
)
def test_the_year_ends_by_the_subscriptions_own_calendar_or_with_the_subscription(
    support: Support, ends_on: date | None, last_day: str, follows: str
) -> None:
    support.consume(subscribed(date(2024, 2, 29)), events.SubscriptionCancelled("A-1", "S-1", ends_on))
    support.consume(replace(warned(75, 405), year_starts_on=date(2026, 2, 28)))
    (id,) = support.write()
    text = " ".join(support.emails()[id].text.split())
    assert last_day in text
    assert follows in text


def test_staff_are_told_of_a_response_at_risk_and_again_when_it_is_missed(engine: Engine) -> None:
    support = Support(engine, staff="x@garant.example, y@garant.example", staff_language="en")
    support.consume(due(), at_risk())
    assert len(support.write(0)) == 2
    with write_transaction(engine) as connection:
        connection.execute(update(outgoing_emails).values(state="accepted"))
    support.consume(missed())
    support.write(0)
    assert sorted((email.subject[:15], email.recipients[0][0]) for email in support.emails().values()) == [
        *(("Deadline at ris", "x"), ("Deadline at ris", "y")),
        *(("Deadline missed", "x"), ("Deadline missed", "y")),
    ]
    assert all("Tuesday, 24 November 2026, at 17:00" in email.text for email in support.emails().values())
    assert not any("garant.example" in id for id in support.emails())


@pytest.mark.parametrize(
    "then",
    [met(), missed(), due(3, Instant(DUE + HOUR)), events.TicketWithdrawn("A-1", "T-1", DUE)],
    ids=lambda event: type(event).__name__,
)
@pytest.mark.parametrize("is_written", [False, True], ids=["pending", "written"])
def test_at_risk_is_not_sent_once_it_is_pointless(support: Support, then: Any, is_written: bool) -> None:
    support.consume(due(), at_risk())
    if is_written:
        assert len(support.write(0)) == 1
    support.consume(then)
    assert not [id for id in support.write() if id.startswith("at-risk/")]


def test_missed_is_not_sent_if_a_response_in_time_is_recorded_before(support: Support) -> None:
    support.consume(due(), missed(), met())
    assert support.write() == []
    late = events.ResponseLate("A-1", "S-1", "T-2", DUE, DUE, 60_000, at(9))
    support.consume(replace(missed(8), ticket="T-2"), late)
    support.consume(events.TicketWithdrawn("A-1", "T-2", DUE))
    assert len(support.write()) == 1


@pytest.mark.parametrize("event", [at_risk(), missed()], ids=lambda event: type(event).__name__)
def test_staff_are_not_told_to_answer_what_they_answered_already(support: Support, event: Any) -> None:
    support.open_ticket()
    support.record(events.FirstResponseSent("A-1", "T-1", support.clock()))
    support.consume(due(), event)
    assert support.write() == []


def test_an_event_of_another_account_cancels_nothing(support: Support) -> None:
    support.consume(due(), at_risk(), events.TicketWithdrawn("A-2", "T-1", DUE))
    assert len(support.write()) == 1


def test_new_terms_are_announced_once_to_each_contact_when_their_document_is_known(support: Support) -> None:
    support.add(BEAT)
    support.consume(notice())
    assert support.write() == []
    support.consume(published())
    assert support.write() == ["terms/v2/A-1/C-1", "terms/v2/A-1/C-2"]
    assert "au moins 99,5 % pour" in support.emails()["terms/v2/A-1/C-1"].text
    support.consume(notice(offset=7))
    assert len(support.write()) == 2
    support.consume(published("v3"), notice(offset=8, version="v3"))
    assert len(support.write()) == 4


def test_ids_may_be_as_long_as_they_are_allowed_to(engine: Engine) -> None:
    long = "ü/" * 100
    support = Support(engine, dataclasses.replace(ANNA, contact=long, account=long))
    support.consume(replace(warned(75, 405), account=long, subscription=long))
    support.consume(published(long), replace(notice(version=long), account=long))
    assert len(support.write()) == 2


def test_a_notification_that_fails_unexpectedly_is_postponed_and_holds_up_no_other(
    support: Support, monkeypatch: pytest.MonkeyPatch
) -> None:
    support.open_ticket()
    support.consume(at_risk(), at_risk(3, "T-2"))
    with monkeypatch.context() as patched:
        break_for(patched, write_notifications, "record_named_tickets", "'T-1'")
        written = support.write()
    assert sorted(support.states().values()) == ["pending", "written"]
    assert support.write(MINUTE) == written
    assert len(support.write()) == 2 * len(written) > 0


def test_an_acknowledgement_that_fails_unexpectedly_does_not_stop_the_consumer(
    support: Support, monkeypatch: pytest.MonkeyPatch
) -> None:
    support.open_ticket()
    break_for(monkeypatch, acknowledgements, "read_participants", "'T-1'")
    support.consume(due(), at_risk())
    assert list(support.states().values()) == ["pending"]
