"""The registry of topics: their names, keys, events, partitions and retention. No other module names a topic.

Topics keyed by account have as many partitions as the journal, so that one journal partition has an account's
whole history. Topics keyed by target also share one partition count, so that all records of a target are in
one partition.
"""

from __future__ import annotations

from enum import Enum
from typing import Any

from msgspec import Struct

from garant import events
from garant.time import DAY

MAX_RECORD_BYTES = 8 * 1024 * 1024
"""The largest record on any topic."""


class Spread(Enum):
    """How a topic is partitioned: by target, by account, or not at all."""

    TARGETS = "targets"
    ACCOUNTS = "accounts"
    ONE = "one"


class Topic(Struct, frozen=True):
    """A Kafka topic. `kept_ms` is its retention, and None means for ever. A `compacted` topic keeps only the
    last record of each key. With `append_time` the broker, not the client, sets the time of records.

    An installation without an `optional` topic works, except for the feature that uses the topic.
    """

    name: str
    what: str
    key: str | None
    spread: Spread
    records: tuple[type[Any], ...] = ()
    kept_ms: int | None = None
    compacted: bool = False
    append_time: bool = False
    optional: bool = False


PROBE_RESULTS = Topic(
    "probe.results",
    "Results of the probe agents, in order for each target.",
    "target",
    Spread.TARGETS,
    (events.TargetDeclared, events.ProbeResults, events.ProbeResult),
    kept_ms=35 * DAY,
    append_time=True,
)
PROBE_TARGETS = Topic(
    "probe.targets",
    "Staff's targets, locations and reference hosts. A record without a value removes what its key names, "
    "unless that key begins with signing-key/.",
    "target",
    Spread.ONE,
    (events.TargetConfigured, events.LocationConfigured, events.ReferenceHostsConfigured),
)
LOCATION_KEY_PREFIX = "location/"
"""The prefix of a location's key on `probe.targets`. No target id can begin with it."""
SIGNING_KEY_PREFIX = "signing-key/"
"""The prefix of the records on `probe.targets` that have a public signing key in a header, and no value."""
PROBE_LOCATIONS = Topic(
    "probe.locations",
    "What the receiver has heard last from each location, and from each alert of another monitor.",
    "location",
    Spread.ONE,
    (events.LocationHeard, events.MonitorReported),
    compacted=True,
    optional=True,
)
UPTIME_CHANGES = Topic(
    "uptime.changes",
    "Targets' states, how far they were observed, maintenance, corrections, exclusions and request counts.",
    "target",
    Spread.TARGETS,
    (
        events.TargetStateChanged,
        events.TargetsObserved,
        events.TargetObserved,
        events.DowntimeCorrected,
        events.MaintenanceAnnounced,
        events.MaintenanceCancelled,
        events.RequestsCounted,
        events.DowntimeExcluded,
        events.ExclusionWithdrawn,
    ),
)
SUBSCRIPTION_EVENTS = Topic(
    "subscription.events",
    "Subscriptions started, changed and cancelled, and their usage fees.",
    "account",
    Spread.ACCOUNTS,
    (
        events.SubscriptionStarted,
        events.SubscriptionStartedV2,
        events.SubscriptionChanged,
        events.SubscriptionCancelled,
        events.UsageCharged,
    ),
)
TICKET_EVENTS = Topic(
    "ticket.events",
    "Support tickets and the work on them.",
    "account",
    Spread.ACCOUNTS,
    (
        events.TicketOpened,
        events.SeverityChanged,
        events.TicketClassified,
        events.FirstResponseSent,
        events.WorkLogged,
        events.WorkCorrected,
        events.TicketClosed,
        events.TicketReopened,
        events.TicketWithdrawn,
    ),
)
TERMS_EVENTS = Topic(
    "terms.events",
    "Terms of service, whole documents.",
    "version",
    Spread.ONE,
    (events.TermsPublished, events.TermsPublishedV2, events.TermsPublishedV3),
)
JOURNAL = Topic(
    "sla.journal",
    "All events in the order in which the SLA service applies them.",
    None,
    Spread.ACCOUNTS,
    (events.JournalEntry,),
    append_time=True,
)
MONTHS = Topic("sla.months", "Monthly uptime.", "account", Spread.ACCOUNTS, (events.MonthClosed,))
CREDITS = Topic(
    "sla.credits",
    "Credits granted and adjusted, also those that billing holds because of a daily limit.",
    "account",
    Spread.ACCOUNTS,
    (events.CreditGranted, events.CreditAdjusted),
)
BILLING_CREDITS = Topic(
    "billing.credits",
    "Credits that invoices may deduct, here or in another billing system, and what became of them.",
    "account",
    Spread.ACCOUNTS,
    (events.CreditApproved, events.CreditSettled),
)
DEDUCTIONS = Topic(
    "billing.deductions",
    "What another billing system is to deduct under each reference, if Kafka is its connector.",
    "reference",
    Spread.ONE,
    (events.DeductionChanged,),
    compacted=True,
    optional=True,
)
DEADLINES = Topic(
    "sla.deadlines",
    "First responses and resolutions: due, at risk, met, missed, late.",
    "account",
    Spread.ACCOUNTS,
    (
        events.ResponseDue,
        events.ResponseAtRisk,
        events.ResponseMet,
        events.ResponseMissed,
        events.ResponseLate,
        events.TicketUncovered,
        events.ResolutionDue,
        events.ResolutionAtRisk,
        events.ResolutionMet,
        events.ResolutionMissed,
        events.DeadlineLifted,
    ),
)
QUOTA = Topic(
    "sla.quota",
    "Support quota: opened, used, warned.",
    "account",
    Spread.ACCOUNTS,
    (
        events.QuotaOpened,
        events.QuotaChanged,
        events.QuotaUsed,
        events.QuotaWarned,
        events.QuotaRestored,
    ),
)
NOTICES = Topic(
    "sla.notices",
    "New terms that customers must be notified of.",
    "account",
    Spread.ACCOUNTS,
    (events.TermsNoticeDue,),
)
REJECTED = Topic(
    "sla.rejected",
    "Events that the SLA service has rejected, with the reason.",
    None,
    Spread.ONE,
    (events.EventRejected,),
)
DEAD_LETTERS = Topic(
    "dead.letters", "Records that could not be read, unchanged, with their origin.", None, Spread.ONE
)
LEAVERS = Topic(
    "restore.leavers",
    "Keyed hashes of the people who were erased or have unsubscribed, and each database's last changes.",
    "service and hash",
    Spread.ONE,
    compacted=True,
    optional=True,
)
UPTIME_STATE = Topic(
    "sla.uptime.state",
    "Snapshots of the uptime projection, in pieces.",
    "half and piece",
    Spread.TARGETS,
    compacted=True,
)
SLA_STATE = Topic(
    "sla.projection.state",
    "Snapshots and checkpoints of the SLA projection, in pieces.",
    "half and piece",
    Spread.ACCOUNTS,
    compacted=True,
)

TOPICS: tuple[Topic, ...] = (
    PROBE_RESULTS,
    PROBE_TARGETS,
    PROBE_LOCATIONS,
    UPTIME_CHANGES,
    SUBSCRIPTION_EVENTS,
    TICKET_EVENTS,
    TERMS_EVENTS,
    JOURNAL,
    MONTHS,
    CREDITS,
    BILLING_CREDITS,
    DEDUCTIONS,
    DEADLINES,
    QUOTA,
    NOTICES,
    REJECTED,
    DEAD_LETTERS,
    LEAVERS,
    UPTIME_STATE,
    SLA_STATE,
)

TOPIC_OF: dict[type[Any], Topic] = {record: topic for topic in TOPICS for record in topic.records}


HOLD_MANY_TARGETS: tuple[type[Any], ...] = (events.ProbeResults, events.TargetsObserved)
"""The event types that cover several targets. Such an event has no key, so the producer must choose the
partition. All targets in one event must belong to that partition."""


def key_of(record: Any) -> bytes | None:
    """Returns an event's Kafka key, or None if it has none. Raises KeyError for an unknown type."""
    if isinstance(record, events.LocationConfigured):
        return f"{LOCATION_KEY_PREFIX}{record.location}".encode()
    if isinstance(record, events.ReferenceHostsConfigured):
        return b"agents/reference-hosts"
    if isinstance(record, events.MonitorReported):
        return f"{record.location}/{record.alert}".encode()
    key = TOPIC_OF[type(record)].key
    if key is None or isinstance(record, HOLD_MANY_TARGETS):
        return None
    return str(getattr(record, key)).encode()
