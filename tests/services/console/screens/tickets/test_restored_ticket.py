"""What staff see of a ticket that came back from Kafka without its text."""

import pytest

from garant.client import SUPPORT
from tests.services.console.kit.console import new_console, sign_in
from tests.services.portal.kit.portal import new_portal
from tests.services.portal.kit.portal_services import portal_services
from tests.services.support.kit.basics import TICKET
from tests.services.support.kit.restoring import dump_tables, restore


@pytest.mark.usefixtures("kafka")
def test_a_restored_ticket_says_why_it_is_empty_and_how_to_reach_the_customer(tmp_path):
    with portal_services(tmp_path) as services:
        engine, clock = services.inbox.engine, services.clock
        dump = dump_tables(engine)
        ticket = SUPPORT.post("/tickets", {**TICKET, "subject": "By phone"})["ticket"]
        SUPPORT.post(f"/tickets/{ticket}/response", {})
        restore(engine, dump, clock())
        staff = new_console(tmp_path, clock)
        sign_in(staff)
        listed, page = (staff.get(path).text for path in ("/tickets", f"/tickets/{ticket}"))
        assert new_portal("A-1", clock=clock).get(f"/tickets/{ticket}").status_code == 200
    assert "Restored ticket without its text" in listed
    assert f"with [{ticket}] in the subject" in page
    assert "First response given. Its text is not stored here." in page
    assert "This ticket has no email address to reply to." in page
