"""Tickets and their audits as Zendesk keeps them. Times are those of the tests' Friday, in UTC."""

from itertools import count

CUSTOMER, AGENT, BOT, AI_AGENT, TIME_FIELD = 11, 22, 33, 44, 360
USERS = [
    {"id": CUSTOMER, "name": "Emilie", "role": "end-user", "email": "emilie@example.ch"},
    {"id": AGENT, "name": "Bea", "role": "agent", "email": "bea@garant.example"},
    {"id": BOT, "name": "Autoreply", "role": "admin"},
]
_IDS = count(1_000)


def at(time):
    return f"2026-11-27T{time}:00Z"


def message(time, side, user=None):
    """An entry of the conversation log."""
    rest = {"id": time, "reference": "zen:sunco:1", "attachments": [], "content": {}, "metadata": {}}
    author = {"type": side} | ({"zen:support:user_id": user} if user else {})
    return rest | {"type": "Messaging::ConversationMessage", "created_at": at(time), "author": author}


def downgrade(time="08:30", **more):
    """The users after the agent has left."""
    left = {"role": "end-user", "updated_at": at(time)} | more
    return [one | left if one["id"] == AGENT else one for one in USERS]


def chat_with_ai_agent():
    """A conversation that the AI agent has not escalated yet."""
    fields = {"status": "open", "assignee_id": AI_AGENT, "support_type": "ai_agent"}
    ticket = Ticket(author=-1, from_messaging_channel=True, **fields)
    ticket.conversation = [message("07:00", "end-user", CUSTOMER), message("07:01", "system", -1)]
    return ticket


def escalate(ticket, time):
    ticket.now["support_type"] = "agent"
    return ticket.update(time, status="new", assignee_id=None)


class Ticket:
    def __init__(self, id=1, time="07:00", author=CUSTOMER, **fields):
        self.now = {"id": id, "created_at": at(time), "subject": "Export vide", "requester_id": CUSTOMER}
        self.audits, self.conversation, self._values = [], [], {}
        self.update(time, author, **{"status": "new", "organization_id": 7} | fields)

    def update(self, time, author=None, public=True, via=None, seconds=None, **fields):
        """With an `author`, the update has a comment. `seconds` is the new total time."""
        events = [{"type": "Comment", "author_id": author, "public": public, "body": "Hi"}] if author else []
        for name, value in (fields | ({} if seconds is None else {str(TIME_FIELD): seconds})).items():
            event = (
                {"type": "Change", "previous_value": self._values.get(name)}
                if self.audits
                else {"type": "Create"}
            )
            self._values[name] = value if name == "tags" or value is None else str(value)
            events.append(event | {"field_name": name, "value": self._values[name]})
        via = via or {"channel": "web", "source": {"rel": None}}
        self.audits.append({"id": next(_IDS), "created_at": at(time), "events": events, "via": via})
        self.now = {"via": via} | self.now | fields | {"updated_at": at(time)}
        return self
