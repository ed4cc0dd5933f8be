"""Publishes events as other teams' programs and release 0.1.0 do."""

from __future__ import annotations

import json

from msgspec.structs import replace

from garant.events import FirstResponseSent, TicketOpened
from garant.time import Instant
from services.sla.runtime.journal_entries import RULES, encode_record, read_entry
from services.sla.runtime.journal_writer import now_ms
from shared.kafka.blocking_reader import read_ranges
from shared.kafka.ordered_producer import append_records, partition_of
from shared.kafka.publish import service_broker
from shared.topics import DEADLINES, JOURNAL
from tests.services.sla.kit.service import subscription, values


def started(account):
    return replace(subscription(f"S-{account}"), account=account)


def opened(account, ticket):
    return TicketOpened(account, f"S-{account}", ticket, "limited", "account", Instant(now_ms()))


def answered(account, ticket):
    return FirstResponseSent(account, ticket, Instant(now_ms()))


def own_partition(account):
    return partition_of(account.encode(), 6)


def deadlines(settings, kind):
    return sorted(
        one["ticket"] for one in map(json.loads, values(settings, DEADLINES)) if one["type"] == kind
    )


async def write_as_0_1_0(settings, topic, written):
    """Records each of the `written` records in the journal partition with the number of its own."""
    async with service_broker(settings, "test") as broker:
        for partition, offset in written:
            (record,) = read_ranges(settings, topic, {partition: (offset, offset + 1)})
            entry = encode_record(read_entry(record, topic)[0], partition, now_ms(), [])
            del entry.headers[RULES]
            await append_records(broker, settings.topic(JOURNAL), partition, [entry])
