"""Kafka permissions: one user for each service, with the least permissions that work.

The ACLs (`garant platform permissions`) and the Strimzi users are generated from this table. The module also
turns the broker's authorization errors into a message that says which command to run.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Literal

from aiokafka import errors as aiokafka_errors
from kafka import errors as kafka_errors
from msgspec import Struct

from shared.kafka.login_errors import BrokerRefused
from shared.kafka.security import SECURITY_GUIDE, identity
from shared.settings import KafkaSettings
from shared.topics import (
    BILLING_CREDITS,
    CREDITS,
    DEAD_LETTERS,
    DEADLINES,
    DEDUCTIONS,
    JOURNAL,
    LEAVERS,
    MONTHS,
    NOTICES,
    PROBE_LOCATIONS,
    PROBE_RESULTS,
    PROBE_TARGETS,
    QUOTA,
    REJECTED,
    SLA_STATE,
    SUBSCRIPTION_EVENTS,
    TERMS_EVENTS,
    TICKET_EVENTS,
    TOPICS,
    UPTIME_CHANGES,
    UPTIME_STATE,
    Topic,
)

Operation = Literal["Read", "Write", "Create", "Describe", "DescribeConfigs"]


class Access(Struct, frozen=True):
    """The Kafka access that one service or person needs. `groups` are consumer groups, without their prefix.

    Two kinds of topics are optional, so the service starts without them. It reads those in `watches` outside
    its consumer groups, and works without them. It writes to those in `can_lack` only for a single feature.

    Permission to read or write includes permission to describe. An idempotent producer needs only write
    permission (Kafka 3.0 and later).
    """

    service: str
    what: str
    reads: tuple[Topic, ...] = ()
    writes: tuple[Topic, ...] = ()
    groups: tuple[str, ...] = ()
    creates: tuple[Topic, ...] = ()
    watches: tuple[Topic, ...] = ()
    can_lack: tuple[Topic, ...] = ()

    @property
    def topics(self) -> tuple[Topic, ...]:
        """The topics that the service must be able to read, write or create, in the registry's order."""
        mine = {
            topic.name for topic in (*self.reads, *self.writes, *self.creates) if topic not in self.can_lack
        }
        return tuple(topic for topic in TOPICS if topic.name in mine)


class Grant(Struct, frozen=True, order=True):
    """One permission of one user: to do `operation` on exactly the topic or group `name`."""

    user: str
    resource: Literal["topic", "group"]
    name: str
    operation: Operation


ACCESSES = (
    Access("probe", "an agent", reads=(PROBE_TARGETS,), writes=(PROBE_RESULTS,)),
    Access(
        "requests",
        "an agent that also counts requests",
        reads=(PROBE_TARGETS,),
        writes=(PROBE_RESULTS, UPTIME_CHANGES),
    ),
    Access(
        "receiver",
        "the receiver, for agents and other monitors that report over HTTPS",
        reads=(PROBE_TARGETS, PROBE_LOCATIONS),
        writes=(PROBE_RESULTS, PROBE_LOCATIONS),
    ),
    Access(
        "sla",
        "the projections and the journal",
        reads=(
            *(PROBE_RESULTS, UPTIME_CHANGES, SUBSCRIPTION_EVENTS, TICKET_EVENTS, TERMS_EVENTS),
            *(JOURNAL, UPTIME_STATE, SLA_STATE),
        ),
        writes=(
            *(UPTIME_CHANGES, JOURNAL, MONTHS, CREDITS, DEADLINES, QUOTA, NOTICES, REJECTED),
            *(DEAD_LETTERS, UPTIME_STATE, SLA_STATE),
        ),
        groups=("uptime", "sla"),
        watches=(CREDITS,),
    ),
    Access(
        "billing",
        "ledger and invoices",
        reads=(SUBSCRIPTION_EVENTS, CREDITS, QUOTA, MONTHS, BILLING_CREDITS),
        writes=(SUBSCRIPTION_EVENTS, BILLING_CREDITS, DEDUCTIONS, DEAD_LETTERS, LEAVERS),
        groups=("billing",),
        watches=(TERMS_EVENTS, LEAVERS),
        can_lack=(DEDUCTIONS, LEAVERS),
    ),
    Access(
        "support",
        "tickets, work and every email that we send",
        reads=(SUBSCRIPTION_EVENTS, TICKET_EVENTS, TERMS_EVENTS, DEADLINES, QUOTA, NOTICES),
        writes=(TICKET_EVENTS, DEAD_LETTERS, LEAVERS),
        groups=("support",),
        watches=(JOURNAL, REJECTED, DEAD_LETTERS, LEAVERS),
        can_lack=(LEAVERS,),
    ),
    Access(
        "status",
        "the status page, targets and terms, replays that explain credits, and the console's live updates",
        reads=(
            *(PROBE_RESULTS, PROBE_TARGETS, UPTIME_CHANGES, SUBSCRIPTION_EVENTS, TICKET_EVENTS, TERMS_EVENTS),
            *(JOURNAL, MONTHS, CREDITS, DEADLINES, QUOTA),
        ),
        writes=(PROBE_TARGETS, UPTIME_CHANGES, TERMS_EVENTS, LEAVERS),
        watches=(SLA_STATE, REJECTED, PROBE_LOCATIONS, LEAVERS),
        can_lack=(LEAVERS,),
    ),
    Access(
        "invoicing",
        "another billing system, which deducts credits from its invoices",
        reads=(BILLING_CREDITS, DEDUCTIONS),
        groups=("invoicing",),
    ),
    Access(
        "operator",
        "a person who runs `garant publish`: maintenance, corrections, terms",
        writes=(UPTIME_CHANGES, TERMS_EVENTS),
    ),
    Access(
        "auditor",
        "a person who audits, and the jobs `garant verify` and `garant archive write`; writes no topic",
        reads=TOPICS,
        groups=("archive",),
    ),
    Access(
        "admin",
        "who runs `garant platform topics apply`: creates topics, reads and writes none",
        creates=TOPICS,
    ),
)
ACCESS = {access.service: access for access in ACCESSES}


def user(settings: KafkaSettings, service: str) -> str:
    """The name of a service's user on this broker; its principal is `User:` and this name."""
    return settings.group(service)


def grants(settings: KafkaSettings, service: str) -> tuple[Grant, ...]:
    """Every permission of the user of `service`, under the settings' prefix."""
    return tuple(sorted(_grants(settings, ACCESS[service])))


def _grants(settings: KafkaSettings, access: Access) -> Iterator[Grant]:
    name = user(settings, access.service)
    wanted: tuple[tuple[Operation, tuple[Topic, ...]], ...] = (
        ("Read", access.reads + access.watches),
        ("Write", access.writes),
        ("Create", access.creates),
        ("Describe", access.creates),
        ("DescribeConfigs", access.creates),
    )
    for operation, topics in wanted:
        for topic in topics:
            yield Grant(name, "topic", settings.topic(topic), operation)
    for group in access.groups:
        yield Grant(name, "group", settings.group(group), "Read")


PERMISSION_ERRORS = (
    aiokafka_errors.ClusterAuthorizationFailedError,
    aiokafka_errors.GroupAuthorizationFailedError,
    aiokafka_errors.TopicAuthorizationFailedError,
    kafka_errors.ClusterAuthorizationFailedError,
    kafka_errors.GroupAuthorizationFailedError,
    kafka_errors.TopicAuthorizationFailedError,
)
"""The client libraries' authorization errors, raised at the first use of a forbidden resource.

A consumer does not recover from them, and a producer's next record is out of sequence, so the process must
restart.
"""


class PermissionMissing(BrokerRefused):
    """The broker accepts our login, but denies a permission that we need."""


def permission_missing(settings: KafkaSettings, what: str) -> PermissionMissing:
    """Builds the error for a denied action (`what`, such as "read sla.journal"), saying how to grant it."""
    ours = settings.username in ("", *(user(settings, service) for service in ACCESS))
    naming = "" if ours else ", with --principal for each user that has another name than Garant's"
    return PermissionMissing(
        f"The broker at {settings.bootstrap} does not allow {identity(settings)} to {what}. An administrator "
        "of the broker gives every service its permissions with `garant platform permissions --apply`"
        f"{naming}; {SECURITY_GUIDE}."
    )


def explain_error(settings: KafkaSettings, error: Exception) -> Exception:
    """Turns an authorization error into a PermissionMissing that names the topic or group. Any other error is
    returned unchanged."""
    if not isinstance(error, PERMISSION_ERRORS):
        return error
    kind = type(error).__name__.removesuffix("AuthorizationFailedError").lower()
    if kind == "cluster":  # how the broker refuses a producer that may write nowhere
        return permission_missing(settings, "write to any topic")
    named = error.args[0] if error.args else ""
    names = ", ".join(sorted(named)) if isinstance(named, set | frozenset | list | tuple) else str(named)
    return permission_missing(settings, f"use the {kind} {names}".rstrip())
