"""Divides a consumer group's partitions among the instances, and keeps instances with different versions of
the SLA rules from working at the same time.

When an instance joins or leaves, as few partitions as possible move. The rules version is part of the name of
the group's assignment protocol. Kafka refuses a member that has no protocol in common with the others, so two
versions never own partitions of one topic at the same time (docs/adr/0013). A named instance keeps its
partitions while it restarts, because a new member replaces the previous member with the same name.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterable, Mapping
from itertools import islice
from typing import Any, NamedTuple

import msgspec
import structlog
from aiokafka import AIOKafkaConsumer
from aiokafka.cluster import ClusterMetadata
from aiokafka.coordinator.assignors.abstract import AbstractPartitionAssignor
from aiokafka.coordinator.protocol import ConsumerProtocolMemberAssignment, ConsumerProtocolMemberMetadata
from aiokafka.errors import InconsistentGroupProtocolError
from faststream.kafka import KafkaBroker

from garant.errors import OperatorError
from services.sla.projections import rules_version
from services.sla.runtime import metrics
from shared.kafka.topic_admin import open_admin
from shared.settings import KafkaSettings

log = structlog.get_logger()

RETRY_S = 1.0
_ASK_AGAIN_S = 0.1
_UUID_LENGTH = 36


class NameTaken(OperatorError):
    """Another instance has joined the consumer group under this instance's name."""


class OwnedPartitions(NamedTuple):
    """The partitions that a member was last assigned, which it reports when it joins the group. If two
    members report the same partition, the member with the higher `round` owned it more recently."""

    round: int = 0
    partitions: tuple[int, ...] = ()


_owned_partitions = msgspec.msgpack.Decoder(OwnedPartitions)


class KeepPartitions(AbstractPartitionAssignor):  # type: ignore[misc]
    """An assignor that divides one topic's partitions evenly, and moves as few of them as possible.

    aiokafka's sticky assignor mistakes partitions that a member had long ago for its current ones (aiokafka
    issue 1176). Each consumer needs a subclass of its own, because aiokafka keeps assignors as classes.
    """

    owned = OwnedPartitions()

    @classmethod
    def metadata(cls, topics: Iterable[str]) -> ConsumerProtocolMemberMetadata:
        """Returns this consumer's topics and previous partitions, for the leader of the group."""
        return ConsumerProtocolMemberMetadata(0, list(topics), msgspec.msgpack.encode(cls.owned))

    @classmethod
    def assign(
        cls, cluster: ClusterMetadata, members: Mapping[str, ConsumerProtocolMemberMetadata]
    ) -> dict[str, ConsumerProtocolMemberAssignment]:
        (topic,) = {topic for member in members.values() for topic in member.subscription}
        owned = {name: _owned_partitions.decode(member.user_data) for name, member in members.items()}
        shares = share_partitions(cluster.partitions_for_topic(topic) or (), owned)
        next_round = msgspec.msgpack.encode(1 + max(each.round for each in owned.values()))
        return {
            name: ConsumerProtocolMemberAssignment(0, [(topic, partitions)], next_round)
            for name, partitions in shares.items()
        }

    @classmethod
    def on_assignment(cls, assignment: ConsumerProtocolMemberAssignment) -> None:
        """Remembers this consumer's new partitions, so that it can report them at the next rebalance."""
        partitions = tuple(each.partition for each in assignment.partitions())
        cls.owned = OwnedPartitions(msgspec.msgpack.decode(assignment.user_data), partitions)


def share_partitions(
    partitions: Collection[int], owned: Mapping[str, OwnedPartitions]
) -> dict[str, list[int]]:
    """Divides `partitions` among the members, so that their shares differ by one at most. `owned` has each
    member's previous partitions. As few partitions as possible change their owner."""
    by_round = sorted(owned.items(), key=lambda member: member[1].round)
    owner = {partition: name for name, each in by_round for partition in each.partitions}
    kept = {name: [each for each in sorted(partitions) if owner.get(each) == name] for name in owned}
    smallest, larger_shares = divmod(len(partitions), len(owned))
    most_first = sorted(owned, key=lambda name: (-len(kept[name]), name))
    sizes = {name: smallest + (number < larger_shares) for number, name in enumerate(most_first)}
    shares = {name: kept[name][:size] for name, size in sizes.items()}
    free = iter(sorted(set(partitions).difference(*shares.values())))
    for name, share in shares.items():
        share.extend(islice(free, sizes[name] - len(share)))
    return shares


def member_arguments(instance: str, heartbeat_s: float = 0.5) -> dict[str, Any]:
    """A subscriber's arguments for joining the group. `instance` names this instance ("" for none)."""
    assignor = type(
        "KeepPartitionsByRules", (KeepPartitions,), {"name": f"keep-rules-{rules_version.RULES_VERSION}"}
    )
    return {
        "partition_assignment_strategy": (assignor,),
        "group_instance_id": instance or None,
        "heartbeat_interval_ms": int(heartbeat_s * 1_000),
    }


class RulesAwareBroker(KafkaBroker):
    """A broker whose subscribers wait to join a consumer group while its members run other SLA rules.

    All subscribers try to join concurrently. A waiting subscriber does not disturb the group's members.
    """

    _waiting = False

    async def start(self) -> None:
        """Starts like KafkaBroker, except that the subscribers start concurrently."""
        await self.connect()
        await asyncio.gather(*(self._join(subscriber) for subscriber in self.subscribers))
        metrics.WAITING_FOR_OTHER_RULES.set(0)
        for publisher in self.publishers:
            await publisher.start()
        self.running = True

    async def _join(self, subscriber: Any) -> None:
        while True:
            try:
                await subscriber.start()
                return
            except InconsistentGroupProtocolError:
                await subscriber.stop()
                self._report_waiting()
                await asyncio.sleep(RETRY_S)

    def _report_waiting(self) -> None:
        if self._waiting:
            return
        self._waiting = True
        metrics.WAITING_FOR_OTHER_RULES.set(1)
        log.warning(
            "rules.waiting",
            rules=rules_version.RULES_VERSION,
            what="instances with other rules own the partitions; this one takes over when the last of them "
            "is stopped",
        )


class Membership(NamedTuple):
    """A consumer's member id in its group ("" if it is not a member), and the group's generation, which
    changes with every rebalance."""

    member: str
    generation: int

    def follows(self, previous: Membership) -> bool:
        """Whether the consumer has stayed a member and exactly one rebalance has happened since `previous`.
        If so, no other consumer has owned its partitions in between."""
        return self.member == previous.member and self.generation == previous.generation + 1


def membership(consumer: AIOKafkaConsumer) -> Membership:
    """Returns the consumer's last known membership, without asking the broker."""
    coordinator: Any = consumer._coordinator
    return Membership(str(coordinator.member_id), coordinator.generation)


async def is_member(consumer: AIOKafkaConsumer) -> bool:
    """Asks the broker whether the consumer is still in its group. Waits while the broker is unreachable."""
    coordinator: Any = consumer._coordinator
    member = membership(consumer).member
    while member and member == membership(consumer).member:
        await coordinator.ensure_coordinator_known()
        if await coordinator._do_heartbeat():
            return True
        await asyncio.sleep(_ASK_AGAIN_S)
    return False


async def check_instance_name(
    settings: KafkaSettings, group: str, instance: str, consumer: AIOKafkaConsumer, member: str
) -> None:
    """Raises NameTaken if another instance has joined the group under the name `instance`. `member` is the
    member id that this instance had before."""
    if not instance or membership(consumer).member:
        return
    # The broker builds a member id from the instance's name and a new UUID.
    length = len(instance) + 1 + _UUID_LENGTH
    for other in await asyncio.to_thread(_member_ids, settings, group):
        if other.startswith(f"{instance}-") and len(other) == length and other != member:
            raise NameTaken(
                f"Another instance joined {group} under the name {instance}, so this one stops and leaves it "
                "the partitions. Give each instance a GARANT_SLA_INSTANCE of its own."
            )


def _member_ids(settings: KafkaSettings, group: str) -> list[str]:
    with open_admin(settings) as admin:
        groups = admin.describe_consumer_groups([group])
        return [member.member_id for each in groups for member in each.members]
