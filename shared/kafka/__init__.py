"""Waiting for the broker, and consuming and publishing in a service (with FastStream).

`shared.read_topic` reads topics up to their end, and `shared.topic_admin` creates them.
"""

from shared.kafka.dead_letters import log, send_to_dead_letters
from shared.kafka.publish import MAX_EVENT_BYTES, send_record, service_broker
from shared.kafka.subscribe import BatchHandler, commit_offsets, subscribe_batches
from shared.kafka.wait import reach_broker, wait_for_broker
from shared.read_topic import (
    BrokerUnreachable,
    Record,
    offsets_since,
    open_reader,
    partition_offsets,
    read_partition,
    read_ranges,
    read_topic,
)
from shared.topic_reader import (
    FOLLOWER_WAIT_MS,
    Batch,
    RecordsMissing,
    RecordsUnreadable,
    check_next_offsets,
    open_consumer,
)
