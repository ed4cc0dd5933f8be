"""The data model of the public status page. Every page, feed, badge and JSON document is made from a `Site`.

All ids, names and texts here are public. Instants are ms since the epoch, and dates are local to `Site.zone`.
An unchanged component, or an unchanged month of changes, is the same object from one `Site` to the next, so
that comparing is cheap.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import date, timedelta
from enum import StrEnum
from itertools import pairwise
from typing import Literal, get_args

from msgspec import Struct
from msgspec.structs import replace

from garant.choices import LANGUAGES, Language, PeriodLength
from garant.client.status.incidents import Impact, Status
from garant.client.status.maintenance import Phase, PlannedDowntime, ShownPhase, show_phase
from garant.client.status.targets import UptimeStatus
from garant.client.support.profile import Brand
from garant.time import MINUTE
from services.sla.projections.measures.timeline import NEVER
from services.sla.projections.promises.uptime import format_percent
from shared.calendar import local_date, month_of
from shared.terms.rules import measured_time
from shared.terms.wording.sections import Section

DAYS = 90
"""How many days of a component are shown, today included."""
MONTHS = 13
"""How many months are shown, this one included."""
SHORT_GAP_MS = 2 * MINUTE
"""The longest monitoring gap that is not shown. A restart of under a minute can cause a gap this long,
because probing resumes only with the next interval."""

IMPACTS: tuple[Impact, ...] = get_args(Impact)
"""The impacts that an incident can have, from the mildest to the worst."""

Texts = Mapping[Language, str]
"""A text by language. Every language of the page is there."""


def in_every_language(texts: Texts) -> dict[Language, str]:
    """Returns the text in each of the page's languages. A missing language falls back to English, or else to
    the first text that is not empty."""
    fallback = texts.get("en") or next((text for text in texts.values() if text), "")
    return {language: texts.get(language) or fallback for language in LANGUAGES}


class FailureCause(StrEnum):
    """Why a check failed, as a category that reveals no internal names."""

    REFUSED = "refused"
    TIMEOUT = "timeout"
    UNREACHABLE = "unreachable"
    NAME = "name"
    """The host's name could not be resolved."""
    SECURITY = "security"
    """The TLS connection or its certificate failed."""
    ANSWER = "answer"
    """The target responded, but the response was wrong."""
    OTHER = "other"


class Figure(Struct, frozen=True):
    """A period's length and its excluded, unmeasured and down time (ms), counted as for credits.
    `before_start_ms` is the part of `unmeasured_ms` before the component's first data."""

    window_ms: int
    excluded_ms: int = 0
    unmeasured_ms: int = 0
    down_ms: int = 0
    excluded_is_up: bool = False
    before_start_ms: int = 0

    @property
    def gap_ms(self) -> int:
        """How long monitoring had no data, or 0 if the gap is short enough to come from a restart."""
        gap_ms = self.unmeasured_ms - self.before_start_ms
        return gap_ms if gap_ms > SHORT_GAP_MS else 0

    @property
    def has_large_gap(self) -> bool:
        """Whether the time without data exceeds 1 % of the measured time, so the uptime could mislead."""
        return self.gap_ms * 100 > self.measured_ms

    @property
    def measured_ms(self) -> int:
        return measured_time(self, self.excluded_is_up)

    @property
    def uptime_percent(self) -> str | None:
        """The uptime, rounded down to three decimals ("99.499"), or None if nothing was measured."""
        measured_ms = self.measured_ms
        return format_percent(measured_ms - self.down_ms, measured_ms) if measured_ms > 0 else None

    @property
    def coverage_percent(self) -> str | None:
        """Measured time as a percentage of measured plus unmeasured time, rounded down to three decimals.
        None if both are 0."""
        counted_ms = self.measured_ms + self.unmeasured_ms
        return format_percent(self.measured_ms, counted_ms) if counted_ms > 0 else None


class ExcludedDowntime(Struct, frozen=True):
    """Downtime that staff have excluded for all customers, and why."""

    down_ms: int
    causes: tuple[str, ...]


class Day(Struct, frozen=True):
    """A component's figures for a local date. `over` is False for today. `corrected` means that staff have
    corrected part of the day."""

    day: date
    figure: Figure
    over: bool = True
    corrected: bool = False


class Quarter(Struct, frozen=True):
    """The uptime so far of a quarter or year that is judged as a whole. `met` is as in `Month`."""

    uptime_percent: str | None
    met: bool | None
    over: bool
    can_recover: bool = False


class Month(Struct, frozen=True):
    """A component's figures for a calendar month, and the uptime promised for it, if any.

    `met` says whether the promise was kept. It is None if nothing was measured or promised. In a running
    period, it is False only if the promise can no longer be kept. If uptime is too low but can still recover,
    `met` is None and `can_recover` is set.

    If the promise covers a whole quarter or year (`length`), `per_quarter` is set and `met` is None. The
    period's latest month then has the period's result in `quarter`.

    `uncounted_ms` is downtime that `figure` omits because the terms ignore short outages or round them down.
    """

    month: date
    figure: Figure
    target_percent: str | None
    met: bool | None
    over: bool = True
    corrected: bool = False
    per_quarter: bool = False
    quarter: Quarter | None = None
    uncounted_ms: int = 0
    can_recover: bool = False
    by_requests: bool = False
    has_windows: bool = False
    length: PeriodLength = "quarter"
    period_figure: Figure | None = None
    """The figures of the whole quarter or year, if that is judged as a whole. Only its latest month has
    them."""
    is_unconfirmed: bool = False
    """Whether the period is breached, and has downtime that only untrusted monitors have reported."""
    excluded: ExcludedDowntime | None = None


class StatusChange(Struct, frozen=True):
    """A change of a component's status at `at`, as listed in the history and the feeds.

    `id` is stable. `confirmed_at` is when the change became certain. `corrected` means that the change comes
    from a correction by staff, and `imported` that it comes from a former monitor. `planned` means that
    the downtime which the change begins or follows began in a maintenance and has not overrun it.
    """

    id: str
    component: str
    at: int
    status: UptimeStatus
    before: UptimeStatus
    confirmed_at: int
    causes: tuple[FailureCause, ...] = ()
    corrected: bool = False
    imported: bool = False
    planned: bool = False

    @property
    def state(self) -> str:
        """The new status, or "maintenance" for planned downtime."""
        return "maintenance" if self.planned and self.status is UptimeStatus.DOWN else self.status.value

    @property
    def state_before(self) -> str:
        """Like `state`, for `before`. A change from down to down is one between planned and unplanned."""
        was_planned = self.planned != (self.status is UptimeStatus.DOWN)
        return "maintenance" if was_planned and self.before is UptimeStatus.DOWN else self.before.value


class ComponentOutage(Struct, frozen=True):
    """An outage of a component, from `starts_at` until `ends_at` (None if ongoing). `down_ms` is its length
    so far, without excluded maintenance. `excluded` is the part of `down_ms` that staff have excused.
    `gap_ms` and `maintenance` are as in `MeasuredOutage`."""

    id: str
    component: str
    starts_at: int
    ends_at: int | None
    down_ms: int
    causes: tuple[FailureCause, ...] = ()
    corrected: bool = False
    imported: bool = False
    excluded: ExcludedDowntime | None = None
    gap_ms: int = 0
    maintenance: PlannedDowntime | None = None


class Correction(Struct, frozen=True, order=True):
    """A correction, made by staff at `at`, that overrides a component's measured state in an interval."""

    at: int
    component: str
    starts_at: int
    ends_at: int


class Component(Struct, frozen=True):
    """A component, which is one row of the status page.

    `since` is when its `status` began, `as_of` is the time of its last report, and `known_since` is the
    time of its earliest data. All three are None before the first report.

    `days` has up to 90 days, today last. `months` has up to 13 months and `outages` their outages, both the
    newest first. `corrections` covers the same months. `impact` comes from the component's worst open
    incident, and affects neither its status nor its figures. `planned` means that it is down only for
    maintenance.
    """

    id: str
    name: Texts
    description: Texts
    status: UptimeStatus
    since: int | None
    as_of: int | None
    days: tuple[Day, ...]
    months: tuple[Month, ...]
    outages: tuple[ComponentOutage, ...]
    maintenance_now: bool = False
    known_since: int | None = None
    corrections: tuple[Correction, ...] = ()
    impact: Impact = "none"
    planned: bool = False

    @property
    def shown_status(self) -> UptimeStatus:
        """The status for summaries and badges, in which planned downtime is no outage."""
        return UptimeStatus.UP if self.planned else self.status


class Group(Struct, frozen=True):
    """Components under a heading. A group without a name has no heading."""

    id: str
    name: Texts
    components: tuple[str, ...]


class PostedComponent(Struct, frozen=True):
    """A component's public name and its targets, at the time when a post first concerned it."""

    name: Texts
    targets: tuple[str, ...]


class Scope(Struct, frozen=True):
    """What an incident or maintenance concerns, as it was when it was written. No public page may show the
    ids of its targets."""

    components: Mapping[str, PostedComponent] = {}
    hidden: tuple[str, ...] = ()
    """The targets of a maintenance that were not on the page."""
    removed: Mapping[str, int] = {}
    """When staff removed one of the post's targets afterwards (ms). Its last customers remain affected."""

    @property
    def public_targets(self) -> set[str]:
        return {target for one in self.components.values() for target in one.targets}

    @property
    def targets(self) -> set[str]:
        return self.public_targets.union(self.hidden)


class MaintenanceText(Struct, frozen=True):
    """The title and text of a planned maintenance, in the languages that staff wrote. `announced_at` is the
    first announcement, and `edited_at` the last rewording (ms, or 0 if never)."""

    title: Texts
    text: Texts
    announced_at: int
    edited_at: int = 0
    scope: Scope = Scope()


Exclusion = Literal["all", "limited", "no promise"]


class MaintenanceWindow(Struct, frozen=True):
    """Planned maintenance. If it was cut short, `ends_at` is its actual end. Without `components` it is
    private, and never part of a `Site`."""

    id: str
    components: tuple[str, ...]
    starts_at: int
    ends_at: int
    announced_at: int
    phase: Phase
    excluded: bool
    """Whether the maintenance is excluded from uptime: the terms allow that, and it was announced in time."""
    title: Texts = {}
    text: Texts = {}
    """Staff's description of the maintenance. It is empty if they announced only the time."""
    moved: bool = False
    """Whether the maintenance was rescheduled after its first announcement."""
    exclusion: Exclusion = "all"
    """How much maintenance may be excluded: "all", a "limited" time, or "no promise" without uptime terms."""
    edited_at: int = 0
    """When the maintenance was last reworded or cancelled (ms), or 0 if never."""
    scope: Scope = Scope()
    awaits_recovery: bool = False
    """Whether a target was down at `ends_at` and has not been seen up since."""
    overrunning: bool = False
    """Whether `awaits_recovery` has lasted longer than it takes to confirm a recovery."""
    recovered_at: int = 0
    """When the last of the targets that were down at `ends_at` was seen up (ms), or 0."""
    counted: tuple[tuple[int, int], ...] = ()
    """If only a part of the maintenance is excluded: the other parts (ms), in which downtime counts."""
    still_down: frozenset[str] = frozenset()
    """The targets for which the maintenance `awaits_recovery`."""
    first_announced_at: int = 0
    """When a maintenance that was `moved` was first announced (ms)."""
    resumed: bool = False
    """Whether the maintenance was announced again after it had been cancelled or had ended."""
    overruns_at: int = NEVER
    """The end of the first grace time that a target has outlasted, or will unless it recovers (ms)."""

    @property
    def shown_phase(self) -> ShownPhase:
        return show_phase(self.phase, self.awaits_recovery, self.overrunning)

    @property
    def phase_since(self) -> int:
        """When `shown_phase` began (ms), or 0 if the maintenance is only announced or was cancelled."""
        done_at = max(self.ends_at, self.recovered_at)
        times = {"running": self.starts_at, "overrunning": self.overruns_at, "done": done_at}
        return times.get(self.shown_phase, 0)

    @property
    def changed_at(self) -> int:
        """The time (ms) of the maintenance's latest announcement, rewording, cancellation, start or end."""
        return max(self.announced_at, self.edited_at, self.phase_since)


class Update(Struct, frozen=True):
    """An update that staff posted on an incident. `text` is plain, with blank lines between paragraphs."""

    id: str
    at: int
    status: Status
    text: Texts
    edited_at: int | None = None
    notify_subscribers: bool = True
    notify_customers: bool = False


class PostMortem(Struct, frozen=True):
    """Why an incident happened, in Markdown."""

    text: Texts
    at: int
    edited_at: int | None = None


class OutageChoice(Struct, frozen=True):
    """Staff's decision to link a target's outages in an interval to an incident, or to unlink them. It stores
    an interval, because a correction can move or split an outage. In a `Site`, `target` is a component."""

    target: str
    starts_at: int
    ends_at: int
    included: bool


class Incident(Struct, frozen=True):
    """An incident that staff write about. It has at least one update, and `updates` are the newest first.
    `edited_at` is when its title was last edited.

    No public page may show its `targets`, whose ids are private. A private or withdrawn incident is never
    part of a `Site`.
    """

    id: str
    title: Texts
    impact: Impact
    components: tuple[str, ...]
    opened_at: int
    resolved_at: int | None
    updates: tuple[Update, ...]
    edited_at: int | None = None
    post_mortem: PostMortem | None = None
    targets: tuple[str, ...] = ()
    outage_choices: tuple[OutageChoice, ...] = ()
    is_private: bool = False
    withdrawn_at: int | None = None
    former_components: tuple[str, ...] = ()
    general_audiences: tuple[str, ...] = ()
    """The audiences ("subscribers", "customers") that were notified while the incident named no component and
    so concerned everybody. All of their members get the later updates too."""
    scope: Scope = Scope()

    @property
    def all_components(self) -> tuple[str, ...]:
        """The incident's former and current components. When staff take a component off, usually because it
        has recovered, its outages, subscribers and customers stay linked to the incident. The result is empty
        if the incident concerns everything or is private."""
        # In this order, because "API and Shop (recovered)" would read as if both had recovered.
        return (*self.former_components, *self.components)

    @property
    def recovered_components(self) -> tuple[str, ...]:
        """The components that have recovered while the incident is still open."""
        return self.former_components if self.resolved_at is None else ()

    def classify_update(self, update: Update) -> Status | Literal["post_mortem", "follow_up"]:
        """Returns the label of an update: its status, "post_mortem" or "follow_up". Updates after the
        resolution still have the status "resolved", but must not look like the incident's end."""
        before = next((old for new, old in pairwise(self.updates) if new.id == update.id), None)
        if before is None or before.status != update.status:
            return update.status
        if self.post_mortem and self.post_mortem.at == update.at:
            return "post_mortem"
        return "follow_up" if update.status == "resolved" else update.status

    @property
    def reports(self) -> tuple[Update, ...]:
        """The updates, except the one that announces the post-mortem. Pages show the post-mortem instead."""
        return tuple(one for one in self.updates if self.classify_update(one) != "post_mortem")

    def with_components(self, components: Sequence[str] | None) -> Incident:
        """Returns a copy with these `components` (None: no change). Removed ones become former components."""
        if components is None:
            return self
        told = self.general_audiences
        if components and not self.all_components:
            told += ("subscribers",) if any(update.notify_subscribers for update in self.updates) else ()
            told += ("customers",) if any(update.notify_customers for update in self.updates) else ()
        former = tuple(sorted(set(self.all_components) - set(components)))
        return replace(self, components=tuple(components), former_components=former, general_audiences=told)


def mark_incidents(
    components: Mapping[str, Component], incidents: Iterable[Incident]
) -> dict[str, Component]:
    """The components, each with the impact of its worst open incident."""
    marked = dict(components)
    still_open = (one for one in incidents if one.resolved_at is None)
    for incident in sorted(still_open, key=lambda one: IMPACTS.index(one.impact)):
        for name in marked.keys() & incident.components:
            marked[name] = replace(marked[name], impact=incident.impact)
    return marked


class PostedUpdate(Struct, frozen=True):
    incident: Incident
    update: Update


Subject = StatusChange | PostedUpdate | MaintenanceWindow
"""The change, incident update or maintenance that a feed entry is about."""


class SlaVersion(Struct, frozen=True):
    """One version of the terms as the SLA page words it. It applies from `starts_on` until the day before
    `ends_on`, or until further notice if that is None. `name` is "" if the version's name is not public."""

    name: str
    starts_on: date
    ends_on: date | None
    sections: Mapping[Language, Sequence[Section]]

    @property
    def first_day(self) -> date | None:
        """The version's first day, or None if it applies from the beginning, as the built-in terms do."""
        return None if self.starts_on == date.min else self.starts_on

    @property
    def folder(self) -> str:
        """The folder of this version's page, relative to `SlaDocument.folder`."""
        return f"{self.first_day or 'first'}/"

    @property
    def last_day(self) -> date | None:
        return None if self.ends_on is None else self.ends_on - timedelta(days=1)

    def state_on(self, day: date) -> Literal["coming", "current", "past"]:
        if day < self.starts_on:
            return "coming"
        return "current" if self.ends_on is None or day < self.ends_on else "past"


class SlaDocument(Struct, frozen=True):
    """All versions of a public plan, or of the base terms if `plan` is None. There is at least one version,
    and the earliest comes first."""

    id: str
    plan: str | None
    versions: tuple[SlaVersion, ...]

    @property
    def folder(self) -> str:
        """The folder of this document's pages, relative to a language's folder."""
        return "sla/" if self.plan is None else f"sla/plans/{self.id}/"

    def version_on(self, day: date) -> SlaVersion:
        """Returns the version in force on `day`, or else the next version, or else the last one."""
        return next((one for one in self.versions if one.state_on(day) != "past"), self.versions[-1])


class PublicKey(Struct, frozen=True):
    """A key that signs evidence, or did until `retired_at`. `key` is its fingerprint. `used_from` is None
    for a key that was lost and published again: its dates are unknown."""

    key: str
    pem: str
    used_from: int | None
    retired_at: int | None


class Site(Struct, frozen=True):
    """The whole status page as of `written_at`. `incidents`, `maintenance` and `changes` (by month) cover the
    last 13 months, the newest first.

    `silent` means that no component has had a report for `silent_after_ms`. The page then says that the
    current state is unknown.
    """

    vendor: str
    product: Texts
    url: str
    """Where the page is served, without a slash at the end; "" where that is not configured."""
    contact: str
    """The link with which visitors contact the vendor, or ""."""
    zone: str
    written_at: int
    last_report_at: int | None
    silent: bool
    silent_after_ms: int
    groups: tuple[Group, ...]
    components: Mapping[str, Component]
    incidents: tuple[Incident, ...]
    maintenance: tuple[MaintenanceWindow, ...]
    changes: Mapping[date, tuple[StatusChange, ...]]
    consumed_until: int | None = None
    """While Kafka is unreachable, the time (ms) up to which all events were read."""
    decides_credits: bool = True
    """Whether this page counts uptime the same way as the base terms and all public plans do for credits."""
    sla: tuple[SlaDocument, ...] = ()
    """The public terms for the SLA page, the base terms first. Empty if there is no SLA page."""
    feed_revisions_since: int | None = 0
    """Since when (ms) each change to a maintenance window gets a new feed id. Older entries keep their ids
    from release 0.2.0, so that feed readers do not show them again. None while not yet loaded."""
    keys: tuple[PublicKey, ...] = ()
    """The public keys that verify signed evidence, the current key first."""
    brand: Brand = Brand()
    targets_note: str = ""
    """The translation key of a note on how uptime counts for subscriptions with several targets, or ""."""

    def with_brand(self, brand: Brand) -> Site:
        """Returns a copy with the names, logo and colour that staff chose on the Settings screen."""
        product = {language: brand.name_product(name, self.vendor) for language, name in self.product.items()}
        return replace(self, vendor=brand.company or self.vendor, product=product, brand=brand)

    @property
    def as_of(self) -> int:
        """The time (ms) up to which the page is current: `written_at`, or earlier if Kafka is down."""
        return self.written_at if self.consumed_until is None else min(self.written_at, self.consumed_until)

    def members(self, group: Group) -> list[Component]:
        return [self.components[name] for name in group.components if name in self.components]

    def name_components(self, ids: Iterable[str], scope: Scope) -> dict[str, Texts]:
        """The names of a post's components by id, as the post has kept them in `scope`. One that it has not
        kept has its present name, or else its id. None is left out, as an empty list would mean "all"."""
        found = {id: scope.components.get(id) or self.components.get(id) for id in ids}
        return {id: one.name if one else dict.fromkeys(LANGUAGES, id) for id, one in found.items()}

    def month_at(self, ms: int) -> date:
        """Returns the first day of the local month that contains the instant `ms`."""
        return month_of(local_date(ms, self.zone))
