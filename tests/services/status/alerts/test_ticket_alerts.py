"""Staff hear of each ticket of the highest severity in the journal, whoever has published it."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from garant import events
from garant.terms import BUILT_IN
from garant.time import DAY, Instant
from tests.services.sla.kit.story import started
from tests.services.status.kit.alerting import AlertingStatus, published, words


def opened(here, ticket="T-1", severity="down", ago_ms=0, subscription="S-1"):
    return events.TicketOpened("A-1", subscription, ticket, severity, "bug", Instant(here.now - ago_ms))


def changed(here, severity, ticket="T-1"):
    return events.SeverityChanged("A-1", ticket, severity, here.clock())


@pytest.fixture
def here(engine):
    installation = AlertingStatus(engine, started())
    installation.wait(1)
    return installation


def test_a_ticket_that_is_opened_as_down_is_reported_once_with_its_deadline(here):
    here.publish(opened(here), opened(here, "T-2", "serious"))
    (alert,) = here.alerts()
    assert alert.title == "Urgent ticket T-1 from A-1: Application down in production"
    assert words(alert) == "T-1: From A-1, received on 10 Nov 2026, 12:01. Respond by 10 Nov 2026, 13:01."
    here.wait(1)
    here.publish(changed(here, "down"))
    assert here.alerts() == []
    here.start()
    assert here.alerts() == []


def test_an_old_ticket_is_reported_each_time_that_it_is_raised(here):
    here.publish(opened(here, severity="limited", ago_ms=3 * DAY))
    for _ in range(2):
        assert here.alerts(10) == []
        here.publish(changed(here, "down"))
        (alert,) = here.alerts(1)
        assert "raised to this severity" in words(alert)
        here.publish(changed(here, "serious"))


@pytest.mark.parametrize("keeps_snapshot", [True, False])
def test_tickets_that_came_while_the_service_was_stopped_make_one_alert(here, keeps_snapshot):
    here.publish(*(opened(here, f"T-{number}") for number in range(30)))
    here.instance.read()
    here.publish(events.TicketClosed("A-1", "T-0", here.clock()), changed(here, "limited", "T-1"))
    here.publish(events.TicketWithdrawn("A-1", "T-2", here.clock()))
    here.wait(20)
    here.start(keeps_snapshot=keeps_snapshot)
    (alert,) = here.alerts()
    assert alert.title == "27 urgent tickets: Application down in production"
    assert (len(alert.about.tickets), len(alert.about.unlisted)) == (10, 17)


def test_a_backlog_a_rejected_event_and_tickets_from_before_the_first_start_are_no_news(engine):
    here = AlertingStatus(engine, started(), is_started=False)
    here.publish(opened(here))
    here.wait(1)
    here.start()
    here.wait(24 * 60)
    here.publish(opened(here, "T-2", ago_ms=DAY // 2), changed(here, "down", "never-opened"))
    assert here.alerts() == []


def test_a_ticket_without_a_promise_is_reported_without_a_deadline(engine):
    here = AlertingStatus(engine, published(replace(BUILT_IN, support=None, quota=None)), started())
    here.wait(1)
    here.publish(opened(here), opened(here, "T-2", subscription=None))
    (alert,) = here.alerts()
    assert words(alert).count("No response time is promised.") == 2
