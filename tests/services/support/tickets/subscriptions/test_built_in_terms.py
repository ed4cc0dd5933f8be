"""Support shows and emails no promise of built-in terms that never applied."""

from __future__ import annotations

from datetime import date
from itertools import count

import pytest
from sqlalchemy import update

from garant import events
from garant.terms import BUILT_IN, BUILT_IN_VERSION
from garant.time import DAY, HOUR, parse_instant
from services.support.notifications.pending_notifications import list_pending
from services.support.tables import outbox, outgoing_emails
from services.support.tickets.without_support import drop_built_in_deadlines
from shared.database import read_transaction, write_transaction
from tests.kit.chosen_terms import forget_choice, keep_terms_in_support
from tests.kit.stored_terms import store_terms
from tests.services.support.kit.acknowledgements import plain_text
from tests.services.support.kit.basics import Inbox, email
from tests.services.support.kit.notifications import DUE, NOW, YEAR, Support, at, notice
from tests.services.support.kit.status_emails import ANNA
from tests.services.support.kit.tickets import on_plan, open_for, worklist

TIMES = count(parse_instant(NOW))  # stored terms are cached by the time of their record
both_answers = pytest.mark.parametrize("applied", [True, False])


@pytest.fixture
def support(engine):
    support = Support(engine, ANNA)
    support.consume(on_plan(None))
    return support


def publish(support, applied, effective_on=date(2027, 1, 1)):
    store_terms(support.engine, BUILT_IN, "v2", effective_on, at=next(TIMES), built_in_applied=applied)


def due(ticket, number, terms=BUILT_IN_VERSION, severity="down"):
    return events.ResponseDue("A-1", "S-1", ticket, 1, severity, DUE, DUE, terms, at(number))


@both_answers
def test_a_deadline_is_acknowledged_and_missed_only_if_it_was_promised(support, applied):
    publish(support, applied)
    inbox = Inbox(support.engine, support.clock)
    inbox.receive_one(email())
    (ticket,) = worklist(support).waiting
    support.consume(due(ticket.ticket, 0, severity=ticket.severity))
    (sent,) = inbox.rows(outgoing_emails)
    assert (sent.purpose, "First response" in plain_text(sent)) == ("acknowledgement", applied)
    support.consume(events.ResponseMissed("A-1", "S-1", ticket.ticket, DUE, at(1)))
    (ticket,) = worklist(support).waiting
    assert (ticket.due_at, ticket.response) == ((DUE, "missed") if applied else (None, "waiting"))
    assert any(id.startswith("missed") for id in support.write()) == applied


@both_answers
def test_the_answer_drops_earlier_deadlines_and_keeps_those_of_the_first_terms(support, applied):
    open_for(support, "sent before", ago_ms=DAY)
    with write_transaction(support.engine) as connection:
        connection.execute(update(outbox).values(sent_at=support.clock() - DAY))
    open_for(support, "received before", ago_ms=60 * DAY)
    open_for(support, "own", ago_ms=DAY)
    support.consume(due("sent before", 0), due("received before", 1), due("own", 2, "v2"))
    publish(support, applied, date(2026, 11, 1))
    drop_built_in_deadlines(support.engine, support.settings, support.clock)
    kept = {one.ticket for one in worklist(support).waiting if one.due_at}
    assert kept == ({"sent before", "received before", "own"} if applied else {"own"})


@pytest.mark.parametrize(
    ("applied", "effective_on", "expected"),
    [(True, date(2026, 6, 1), 1), (False, date(2026, 6, 1), 0), (False, YEAR, 1)],
)
def test_a_quota_is_listed_and_warned_of_only_if_it_was_promised(support, applied, effective_on, expected):
    support.consume(events.QuotaWarned("A-1", "S-1", YEAR, 75, 700, 900, at(0)))
    publish(support, applied, effective_on)
    assert (len(worklist(support).quotas), len(support.write())) == (expected, expected)


@pytest.mark.parametrize(
    ("then", "sent", "waiting"),
    [("keep", 1, 0), ("correct and keep", 0, 0), ("deny", 0, 0), ("cover", 1, 0), ("default", 0, 1)],
)
def test_a_quota_warning_waits_until_terms_are_chosen(support, then, sent, waiting):
    forget_choice(support.engine)
    support.consume(events.QuotaWarned("A-1", "S-1", YEAR, 75, 700, 900, at(0)))
    assert support.write() == []
    if "correct" in then:
        support.consume(events.QuotaRestored("A-1", "S-1", YEAR, 75, 600, 900, at(1)))
    if "keep" in then:
        keep_terms_in_support(support.engine)
    else:
        publish(support, then == "default", YEAR if then == "cover" else date(2026, 6, 1))
    support.clock.now += HOUR
    assert len(support.write()) == sent
    with read_transaction(support.engine) as connection:
        assert len(list_pending(connection, 10)) == waiting


@both_answers
def test_the_first_terms_are_compared_only_with_terms_that_applied(support, applied):
    publish(support, applied)
    support.consume(notice(version="v2"))
    (id,) = support.write()
    assert ("Nothing changes for you" in support.emails()[id].text) == applied
