"""The emails that acknowledge new tickets."""

from __future__ import annotations

from email import message_from_bytes
from email.policy import default
from typing import Any

from garant.events import JournalPosition
from services.support.consumer import ConsumedEvent, handle_events
from shared.topics import DEADLINES, Topic
from tests.services.support.kit.basics import Inbox


class Log:
    """The log as support reads it; each record is one further on its partition."""

    def __init__(self, inbox: Inbox) -> None:
        self.inbox = inbox
        self.offset = -1

    def publish(self, *events: Any, topic: Topic = DEADLINES, offset: int | None = None) -> None:
        records = []
        for event in events:
            self.offset = self.offset + 1 if offset is None else offset
            records.append(ConsumedEvent(topic, 0, self.offset, event))
        handle_events(self.inbox.engine, self.inbox.settings, records, self.inbox.clock)


def at(offset: int, index: int = 0) -> JournalPosition:
    return JournalPosition(0, offset, index, "")


def parse(row: Any) -> Any:
    return message_from_bytes(row.data, policy=default)


def plain_text(row: Any) -> str:
    """The text of an email that we send, on one line."""
    return one_line(parse(row).get_body(("plain",)).get_content())


def one_line(text: str) -> str:
    return " ".join(text.split())
