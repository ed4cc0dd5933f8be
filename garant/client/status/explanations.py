"""The explanation of a credit, and the status service's endpoints that answer with it."""

from datetime import date
from typing import Annotated, Any, Literal

from msgspec import Struct
from msgspec.structs import replace

from garant.choices import Severity
from garant.client.answer import Answer, Deferred, Field
from garant.client.endpoint import Endpoint
from garant.client.reading import ReadWith, read
from garant.client.status.late_facts import LateFact
from garant.events import Credit, DowntimeCorrected, Event, Evidence, ProbeResult, QuarterFigures
from garant.events.codec import decode_as, encode
from garant.money import Amount
from garant.terms import Terms
from garant.time import Instant


class Promise(Struct, frozen=True):
    """The promise behind a credit: `page` quotes the SLA page, and `plain` adds in English how it is paid.
    The built-in terms were published in French, so for them `plain` also explains the promise itself."""

    page: str
    plain: str


class CalculationStep(Struct, frozen=True):
    """One line of a credit's calculation. `exact` is its amount as a fraction, like "240/73" for CHF 3.29."""

    what: str
    how: str
    exact: str


class FeeLine(Struct, frozen=True):
    """The fee for the dates from `first` to `last`: `exact` = `price` / `months` x `days` / `of_days`."""

    first: date
    last: date
    price: Amount
    months: int
    days: int
    of_days: int
    billed_from: date | None
    """If `of_days` is the length of a billing period, that period's first day. None for a calendar month."""
    exact: str
    is_usage: bool = False
    """Whether `price` is a month's usage fee. If so, `of_days` counts that month's days in service."""


class EarlierCredit(Struct, frozen=True):
    """A credit that uses a part of the cap."""

    credit: str
    cause: str
    period: str
    total: Amount


class CapDetails(Struct, frozen=True):
    """The details behind `cap` in a calculation. A cap in hours has no `fee`."""

    fee: tuple[FeeLine, ...]
    used_by: tuple[EarlierCredit, ...]


class TicketLateness(Struct, frozen=True):
    """A ticket's first-response deadline, and by how much the response was late."""

    ticket: str
    received_at: Instant
    due_at: Instant
    around_the_clock: bool
    """Whether all hours count towards the delay, rather than only support hours."""
    endings: dict[str, Instant]
    """When the ticket was "answered", "closed" and "withdrawn". Only those that happened are present."""
    is_missed: bool
    late_by_ms: int
    late_until: str | None
    """The end of the delay that earns the credit. None if the ticket no longer earns a credit."""
    repeated: list[str]
    """The missed tickets that together earn the credit, if the terms pay only after repeated misses."""
    severity: Severity
    """The severity that set the deadline, which need not be the ticket's last one."""
    severity_name: str
    """The name of `severity` on the SLA page, in English if the terms have it in English."""
    promised_time: str | None
    """The time allowed, as the terms write it, such as "4h". None if it does not lead to `due_at`, as for a
    deadline that was set under rules which have since been corrected."""
    runs_from: Instant
    """When that time began: at the receipt, or when the severity was raised or the ticket became covered."""


class RequestSum(Struct, frozen=True):
    """A target's total and failed requests. `counted_ms` is how long request counts determined its uptime. If
    only part of an interval was used, that interval's requests are added pro rata."""

    target: str
    counted_ms: int
    total: int
    failed: int
    failing_ms: int
    """The sum of each interval's length times its failure rate, before any maintenance is excluded."""


class RevisionLine(Struct, frozen=True):
    revision: int
    recorded_at: Instant | None
    cause: str
    amount: Amount
    total: Amount
    reason: str | None = None
    """The translation key for the cause, such as "cap_taken", "ticket", "exclusion" or "usage"."""


class ExcludedDowntime(Struct, frozen=True):
    """The effect of one exclusion. The `down_*` fields describe the whole outages that the exclusion touches.
    `starts_at`, `ends_at` and `excluded_ms` describe the part that it excludes."""

    subscription: str
    target: str
    down_from: Instant
    down_until: Instant
    down_ms: int
    starts_at: Instant
    ends_at: Instant
    excluded_ms: int
    exclusion: str
    cause: str
    author: str
    at: Instant


class JournalledEvent(Struct, frozen=True):
    """An event in the journal. `origin` is the probe result that caused it, as "topic/partition/offset/step",
    or None where a person or another program published it."""

    offset: int
    recorded_at: Instant
    origin: str | None
    event: Event


OVER_LIMIT = "up to the limit: the downtime beyond it counts"


class TargetPeriod(Struct, frozen=True):
    """A target's state from one instant to another. `because` has the probe results that led to it."""

    target: str
    starts_at: Instant
    ends_at: Instant
    state: str
    because: tuple[Evidence, ...]


class StatedTime(Struct, frozen=True):
    """An interval in which a target's state did not come from probes. `source` says whether a person
    corrected the state, or the state was imported from a former monitor."""

    target: str
    starts_at: Instant
    ends_at: Instant
    source: Literal["corrected", "imported"]


class MaintenanceLine(Struct, frozen=True):
    """An announced maintenance; `excluded` says whether its time is excluded by the terms, and why."""

    target: str
    maintenance: str
    starts_at: Instant
    ends_at: Instant
    excluded: str


class Vote(Struct, frozen=True):
    """How many `results` of a check from one location had this `outcome`."""

    check: str
    location: str
    outcome: str
    results: int


class ConfirmedChange(Struct, frozen=True):
    """The probe results that confirmed a target's new state, from the first slot to the last: the number of
    votes, the first few failures, and a `note` if there are no results."""

    target: str
    state: str
    first_slot: Instant
    last_slot: Instant
    votes: tuple[Vote, ...]
    failures: tuple[ProbeResult, ...]
    note: str | None


class LocationSpan(Struct, frozen=True):
    """A span in which most results of a location had this `outcome`: up, down or unknown."""

    starts_at: Instant
    ends_at: Instant
    outcome: str


class LocationResults(Struct, frozen=True):
    """One location's results for a target, as spans. Nothing is known about the time between the spans."""

    target: str
    location: str
    spans: tuple[LocationSpan, ...]


class PeriodFigures(QuarterFigures, frozen=True):
    """The uptime figures of a closed month, quarter or year. `terms` names the version that applied."""

    terms: str
    quarter: QuarterFigures | None
    may_terminate: bool
    year: QuarterFigures | None


class Explanation(Struct, frozen=True):
    """Everything that explains one credit: the promise, what happened, the calculation and the proof."""

    credit: Credit
    """The credit's last revision, with its calculation redone from the present history."""
    zone: str
    promise: Promise
    starts_at: Instant
    ends_at: Instant
    """When the outage or the period ends (sooner if the subscription ends first), or a ticket's deadline."""
    down_ms: int
    is_ongoing: bool
    """Whether the outage had not ended yet when the credit was granted."""
    counted_ms: int
    """The part of `down_ms` that this credit is for."""
    figures: PeriodFigures | None
    """The uptime figures of the credit's period. None for an outage or a ticket."""
    target_periods: tuple[TargetPeriod, ...]
    corrections: tuple[DowntimeCorrected, ...]
    maintenance: tuple[MaintenanceLine, ...]
    terms: Terms
    """The terms under which the credit was calculated."""
    terms_used: dict[str, str]
    steps: tuple[CalculationStep, ...]
    revisions: tuple[RevisionLine, ...]
    replay_agrees: bool | None
    """Whether replaying the journal gave exactly the bytes on the topic; None if it was not replayed."""
    replayed_entries: int
    changes: tuple[JournalledEvent, ...]
    """The changes of state at which downtime began or ended, with the probe results that caused them."""
    checkpoints: tuple[int, ...] = ()
    """The journal offsets of the checkpoints that the replay started from. Their state is not verified."""
    replay_notes: tuple[str, ...] = ()
    """Sentences for people on why no checkpoint was used, and on whether the checkpoints were correct."""
    measured_ms: int = 0
    """The time against which the period's uptime percentage is calculated."""
    forgiven_ms: int = 0
    """Downtime left out of `down_ms`, because the terms ignore short outages or round outages down."""
    stated_times: tuple[StatedTime, ...] = ()
    """The times in which a correction, not the probes, decides a target's state."""
    late_facts: tuple[LateFact, ...] = ()
    """The late events (such as a backdated correction) that changed the credit or its downtime. Events after
    the credit's last revision are left out."""
    fee: tuple[FeeLine, ...] = ()
    cap: CapDetails | None = None
    ticket: TicketLateness | None = None
    requests: tuple[RequestSum, ...] = ()
    idle_ms: int = 0
    """The part of the period in which the subscription was not in service, if the terms count it as up."""
    standing_ms: int = 0
    """The time in the recurring maintenance windows of the terms."""
    over_limit_ms: int = 0
    """The downtime during maintenance that counts because the terms' maintenance limit was used up."""
    as_granted: dict[str, Any] = {}
    """The calculation's values as of the last revision, for the fields that have changed since. A change that
    leaves the amount the same causes no new revision."""
    newer_python: str = ""
    """Usually empty. Releases up to 0.3.0 could calculate differently on a Python newer than 3.11. If that
    affected this credit, this note says what differs and what to do."""
    exclusions: tuple[ExcludedDowntime, ...] = ()
    exclusion_ms: int = 0
    """The time from `starts_at` to `ends_at` that does not count because of the `exclusions`."""
    target: str | None = None
    """The worst target, if targets are judged separately. The figures, outages and evidence then cover only
    this target."""
    claim_from: date | None = None
    """The date on which the last outage ended, if the deadline to claim the credit runs from that date."""
    evidence: tuple[ConfirmedChange, ...] = ()
    """The probe results that confirmed each change of state. Empty until they are read."""
    locations: tuple[LocationResults, ...] | None = None
    """How each location saw the outage. None until the results are read, and in `garant explain`."""


def _decode_explanation(json: dict[str, Any]) -> Explanation:
    facts = read(tuple[LateFact, ...], json["late_facts"])  # msgspec cannot convert their times and amounts
    return replace(decode_as(Explanation, encode(json | {"late_facts": []})), late_facts=facts)


_OBJECT = Deferred("GetPydanticSchema", lambda _, describe: describe(dict[str, Any]))
"""Describes the struct in the OpenAPI document, because pydantic does not know msgspec's types."""


class ExplanationProgress(Answer):
    """A credit's explanation so far. `explanation` is the object that `garant explain --json` prints."""

    explanation: Annotated[Explanation, ReadWith(_decode_explanation), _OBJECT] | None = None
    step: int = Field(description="How often the explanation has grown")
    is_done: bool = Field(description="Whether this answer is final. If not, ask again")
    problem: str = Field(description="Why the explanation or its proof is missing, or empty")


GET_EXPLANATION = Endpoint("GET", "/explanations/{credit}", ExplanationProgress)
GET_OWN_EXPLANATION = Endpoint(
    "GET", f"/portal/accounts/{{account}}{GET_EXPLANATION.path}", ExplanationProgress
)
