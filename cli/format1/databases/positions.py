"""Works out where today's support service resumes reading Kafka, from the offsets of its two predecessors."""

from __future__ import annotations

from cli.format1.databases.old_database import OldDatabase
from garant.events import JournalPosition
from shared.topics import DEADLINES, NOTICES, QUOTA, SUBSCRIPTION_EVENTS, TICKET_EVENTS, Topic

_EVENTS_PER_ENTRY = 1 << 20
"""Support stores a journal position as one number: the offset times this, plus the index."""


def merge_positions(support: OldDatabase, notify: OldDatabase) -> dict[str, int]:
    """Merges the old support and notify services' offsets into {partition name: offset} for `positions`.

    Both services read the topics of deadlines and quotas. These topics resume where the slower service
    stopped, so some events are read twice. That sends no second email, because a ticket records its
    acknowledgement and a notification has a unique id.
    """
    of_support = {row["place"]: row["offset"] for row in support.rows("positions")}
    of_notify = {}
    for row in notify.rows("positions"):
        partition, _, journal = row["place"].partition(" after ")
        if journal:
            of_notify[f"{_topic_of(partition)}/{journal}"] = row["offset"] * _EVENTS_PER_ENTRY + row["step"]
        else:
            of_notify[partition] = row["offset"]
    emitted = _of_topics(of_notify, NOTICES)
    for name, offset in _of_topics(of_support, DEADLINES, QUOTA).items():
        if name in of_notify or not notify.exists:
            emitted[name] = min(offset, of_notify.get(name, offset))
    return emitted | _of_topics(of_support, SUBSCRIPTION_EVENTS) | _of_topics(of_notify, TICKET_EVENTS)


def is_handled(positions: dict[str, int], topic: Topic, position: JournalPosition) -> bool:
    """Whether support, resuming from `positions`, skips the event at `position` as already handled."""
    number = position.offset * _EVENTS_PER_ENTRY + position.index
    return number <= positions.get(f"{topic.name}/journal/{position.partition}", -1)


def _of_topics(positions: dict[str, int], *topics: Topic) -> dict[str, int]:
    names = {topic.name for topic in topics}
    return {name: offset for name, offset in positions.items() if _topic_of(name) in names}


def _topic_of(partition: str) -> str:
    return partition.partition("/")[0]
