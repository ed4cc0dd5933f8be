"""Where staff and customers see a resolution deadline, against the real support service."""

import re

import pytest

from garant import events
from garant.client import SUPPORT
from garant.money import Amount
from garant.time import MINUTE, format_instant
from services.support.tickets.apply_events import apply_deadline_event
from shared.database import write_transaction
from tests.cli.kit.commands import garant
from tests.services.console.kit.console import new_console, sign_in
from tests.services.console.kit.some_services import others_away
from tests.services.portal.kit import portal
from tests.services.portal.kit.portal_services import portal_services
from tests.services.support.kit.basics import ANNA, email
from tests.services.support.kit.notifications import at


@pytest.mark.slow
def test_a_ticket_that_waits_for_the_customer_returns_to_today_for_its_resolution(tmp_path, monkeypatch):
    with (
        portal_services(tmp_path, portal_url="https://my.example") as services,
        others_away() as away,
        monkeypatch.context() as patch,
    ):
        for name in ("GARANT_STATUS_URL", "GARANT_SLA_URL"):
            patch.setenv(name, away[name])
        inbox, clock = services.inbox, services.clock
        inbox.receive(email("No sound", message_id="<sound@x>"))
        ticket = SUPPORT.get("/tickets", q="sound")[0]["ticket"]
        address, times = f"/tickets/{ticket}", (clock() + 8 * MINUTE, clock() + 4 * MINUTE)
        with write_transaction(inbox.engine) as connection:
            for kind in (events.ResponseDue, events.ResolutionDue):
                due = kind("A-1", "S-1", ticket, 1, "moderate", *times, "1", at(1))
                apply_deadline_event(connection, inbox.settings, due, clock)
        staff, customer = new_console(tmp_path, clock), portal.new_portal(clock=clock)
        sign_in(staff)
        portal.sign_in(customer, inbox.engine, ANNA)
        customer.post("/language", data={"language": "en"})

        def today(minutes_later):
            clock.now += minutes_later * MINUTE
            before, found, after = staff.get("/today").text.partition(f'href="{address}"')
            return found and (
                re.findall(r'<h2 id="(\w+)"', before)[-1],
                re.findall("resolution.*?due", after),
            )

        assert today(0) == ("next", ["resolution due"])
        SUPPORT.post(f"{address}/response", {"text": "Is it plugged in?"})
        assert not today(0)
        assert today(5) == ("next", ["resolution due"])
        assert today(5) == ("late", ["resolution was due"])
        assert "resolution was due" in staff.get("/tickets?view=overdue").text
        assert "Resolution due" in customer.get(address).text
        for command in (["list"], ["worklist"], ["show", ticket]):
            assert "resolution due" in garant("ticket", *command)
        SUPPORT.post(f"{address}/close", {})
        with write_transaction(inbox.engine) as connection:
            late = events.ResponseLate("A-1", "S-1", ticket, times[0], clock(), MINUTE, at(2))
            apply_deadline_event(connection, inbox.settings, late, clock)
        assert "resolved late" in staff.get(address).text
        credit, amount = f"S-1/response/{ticket}", Amount(500)
        about = credit, 1, "response", format_instant(times[0])
        services.billing.book(
            events.CreditGranted("A-1", "S-1", *about, amount, amount, "CHF", "1", {}, at(999))
        )
        assert f'href="/credits/{credit}"' in staff.get(address).text
