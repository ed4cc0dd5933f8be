"""What a Zendesk ticket's audits mean."""

import pytest
from msgspec import convert

from garant.errors import OperatorError
from garant.time import format_instant, parse_instant
from services.support.settings import SupportSettings
from services.support.tickets.help_desks.zendesk.payload import (
    Audit,
    ConversationEvent,
    ZendeskTicket,
    ZendeskUser,
)
from services.support.tickets.help_desks.zendesk.translation import translate_ticket
from tests.services.support.kit.zendesk_tickets import (
    AGENT,
    AI_AGENT,
    BOT,
    CUSTOMER,
    TIME_FIELD,
    USERS,
    Ticket,
    chat_with_ai_agent,
    downgrade,
    escalate,
    message,
)


def ms(time):
    return parse_instant(f"2026-11-27T{time}:00.000Z")


def translate(ticket, users=USERS):
    return translate_ticket(
        SupportSettings(zendesk_bot_users=f"5, {BOT}"),
        convert(ticket.now, ZendeskTicket),
        convert(ticket.audits[::-1] * 2, list[Audit]),  # neither their order nor repeats may matter
        convert(ticket.conversation, list[ConversationEvent]),
        {one["id"]: convert(one, ZendeskUser) for one in users},
        TIME_FIELD,
    )


@pytest.mark.parametrize(
    "update",
    [
        {"public": False},
        {"author": CUSTOMER},
        {"author": BOT},
        {"author": -1},
        {"via": {"channel": "rule", "source": {"rel": "trigger"}}},
        {"via": {"channel": "web", "source": {"rel": "merge"}}},
        {"via": {"channel": "chat_transcript"}},
        {"tags": ["closed_by_merge"], "status": "closed"},
    ],
)
def test_only_an_agents_own_public_comment_is_a_response(update):
    ticket = Ticket().update("07:05", **{"author": AGENT} | update).update("07:10", AGENT)
    assert translate(ticket).responses == [ms("07:10")]


def test_a_ticket_that_an_agent_began_is_received_when_the_customer_writes():
    ticket = Ticket(author=AGENT)
    assert translate(ticket).received_at is None
    result = translate(ticket.update("07:30", CUSTOMER))
    assert result.received_at == result.unanswered_at == ms("07:30")


def test_in_messaging_the_wait_runs_from_the_ticket_to_an_agents_message():
    ticket = Ticket(author=-1)
    ticket.conversation = [message("06:50", "user"), message("07:01", "bot"), message("07:09", "agent")]
    assert (translate(ticket).received_at, translate(ticket).responses) == (ms("07:00"), [ms("07:09")])


def read(ticket, users=USERS):
    """When the ticket was received and first answered, and whether staff are asked to check that."""
    result = translate(ticket, users)
    times = result.received_at, min(result.responses, default=None)
    return *(one and format_instant(one)[11:16] for one in times), result.is_uncertain


DELETED = [one for one in USERS if one["id"] != AGENT]
LEFT = downgrade(has_assigned_tickets=True)


@pytest.mark.parametrize("users", [USERS, downgrade(), LEFT, DELETED])
@pytest.mark.parametrize("assignee", [AGENT, 99], ids=["still assigned", "reassigned"])
@pytest.mark.parametrize(
    ("author", "requester", "received", "answered"),
    [(CUSTOMER, CUSTOMER, "07:00", "07:20"), (AGENT, CUSTOMER, None, None), (AGENT, AGENT, None, None)],
    ids=["a request", "begun for a customer", "their own"],
)
def test_a_ticket_reads_the_same_after_its_assignee_has_left(
    users, assignee, author, requester, received, answered
):
    ticket = Ticket(author=author, requester_id=requester).update("07:10", AGENT, public=False)
    ticket.update("07:15", assignee_id=AGENT).update("07:20", AGENT).update("08:30", assignee_id=assignee)
    assert read(ticket, users) == (received, answered, False)


@pytest.mark.parametrize(
    ("users", "fields", "answered", "is_uncertain"),
    [
        (LEFT, {}, "07:20", False),
        (LEFT, {"collaborator_ids": [AGENT]}, "07:20", True),
        (downgrade(), {}, "07:20", True),
        (DELETED, {}, "07:20", True),
        (downgrade("07:15", has_assigned_tickets=True), {}, None, False),
        (downgrade(), {"collaborator_ids": [AGENT]}, None, False),
        (downgrade(), {"email_cc_ids": [AGENT]}, None, False),
        (downgrade(), {"requester_id": AGENT}, None, False),
        (downgrade(organization_id=7), {}, None, False),
        (downgrade(), {"current_collaborators": "Bea"}, None, True),
    ],
)
def test_a_public_comment_of_an_end_user_who_never_had_the_ticket(users, fields, answered, is_uncertain):
    ticket = Ticket(**{"requester_id": CUSTOMER} | fields).update("07:20", AGENT)
    assert read(ticket.update("07:30", requester_id=CUSTOMER), users) == ("07:00", answered, is_uncertain)


def test_a_comment_that_may_be_a_removed_ccs_is_no_response():
    ticket = Ticket().update("07:20", AGENT)
    ticket.audits[-1]["events"].append({"type": "EmailCcChange", "previous_email_ccs": ["bea@example.ch"]})
    assert read(ticket, downgrade()) == ("07:00", None, True)


def test_a_doubt_after_the_first_response_troubles_nobody():
    assert read(Ticket().update("07:10", AGENT).update("07:20", 99)) == ("07:00", "07:10", False)


def test_a_former_agent_asks_as_a_customer_only_after_leaving():
    assert read(Ticket(author=AGENT, requester_id=AGENT), LEFT) == (None, None, True)
    ticket = Ticket(author=AGENT, requester_id=AGENT, assignee_id=AGENT).update("08:30", assignee_id=99)
    assert read(ticket.update("08:45", AGENT), LEFT) == ("08:45", None, False)


@pytest.mark.parametrize(("kind", "is_uncertain"), [("user", False), ("end-user", False), ("guest", True)])
@pytest.mark.parametrize("user", [CUSTOMER, None, 99])
def test_a_customers_message_is_a_request_under_any_name(kind, user, is_uncertain):
    ticket = Ticket(author=-1)
    ticket.conversation = [message("07:00", kind, user), message("07:09", "agent", AGENT)]
    assert read(ticket) == ("07:00", "07:09", is_uncertain)


@pytest.mark.parametrize("kind", ["agent", "end-user"])
def test_a_message_of_an_agent_who_has_left_stays_a_response(kind):
    ticket = Ticket()
    ticket.conversation = [message("07:09", kind, AGENT)]
    assert read(ticket, LEFT) == ("07:00", "07:09", False)


def test_after_an_ai_agent_the_wait_runs_from_the_escalation_to_a_persons_message():
    ticket = chat_with_ai_agent()
    assert read(ticket) == (None, None, False)
    machines = [("bot", None), ("system", -1), ("business", None), ("agent", -1), ("agent", AI_AGENT)]
    ticket.conversation += [message("07:41", *one) for one in machines]
    assert read(escalate(ticket, "07:40")) == ("07:40", None, False)
    ticket.conversation.append(message("07:50", "agent", AGENT))
    assert read(ticket) == ("07:40", "07:50", False)


def test_a_tag_comes_before_the_priority_and_an_unknown_one_is_reported():
    ticket = (
        Ticket().update("07:05", priority="urgent").update("07:10", tags=["severity_limited", "kind:bug"])
    )
    result = translate(ticket)
    assert result.severities == [(ms("07:00"), "moderate"), (ms("07:05"), "down"), (ms("07:10"), "limited")]
    assert (result.kinds[-1], result.problems) == ((ms("07:10"), "bug"), [])
    result = translate(ticket.update("07:15", tags=["severity_1"]))
    assert (result.severities[-1][1], result.problems) == ("down", ["tags"])


@pytest.mark.parametrize(
    ("relation", "totals", "minutes", "problems"),
    [
        (None, [20, 40, 60, 80, 100], [0, 1, 0, 0, 1], []),
        (None, [600, 1200, 300, 900], [5, 0, 0, 10], []),
        (None, [600, "1:30", -5, 1200], [10, 10], ["time"]),
        ("follow_up", [3600, 3900], [0, 5], []),
        ("follow_up", [3600, 300], [0, 5], []),
    ],
)
def test_work_adds_up_to_the_total_time(relation, totals, minutes, problems):
    ticket = Ticket(seconds=totals[0], via={"source": {"rel": relation}})
    for total in totals[1:]:
        ticket.update("07:10", seconds=total)
    assert ([one.minutes for one in translate(ticket).work], translate(ticket).problems) == (
        minutes,
        problems,
    )


@pytest.mark.parametrize("url", ["example", "http://desk.example", "https://desk.example/agent"])
def test_an_address_without_tls_or_with_a_path_is_refused(url):
    with pytest.raises(OperatorError, match="write it as https"):
        SupportSettings(zendesk_url=url)


def test_the_first_day_may_be_empty():
    days = [str(SupportSettings(zendesk_since=one).zendesk_since) for one in ("", "2026-01-01")]
    assert days == ["None", "2026-01-01"]
