"""What the public status page shows, as values: every page, feed, badge and JSON document is made from a
`Site`.

Nothing here is private: ids, names and texts are the public ones. Instants are ms since the epoch, dates are
local to `Site.zone`. A component, and the changes of a month, stay the same object from one `Site` to the
next where they are equal, so that comparing is cheap.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import date, timedelta
from enum import StrEnum
from itertools import pairwise
from typing import Literal, get_args

from msgspec import Struct
from msgspec.structs import replace

from garant.choices import PeriodLength
from garant.client.status.incidents import Impact, Status
from garant.client.status.maintenance import Phase
from garant.client.status.targets import Condition
from garant.client.support.profile import Brand
from garant.time import MINUTE
from services.sla.projections.promises.uptime import format_percent
from shared.calendar import local_date, month_of
from shared.locales.locale import LANGUAGES, Language
from shared.terms.rules import measured_time
from shared.terms.wording.sections import Section

DAYS = 90
"""How many days of a component are shown, today included."""
MONTHS = 13
"""How many months are shown, this one included."""
SHORT_GAP_MS = 2 * MINUTE
"""What a restart of under a minute can leave, since probing resumes only with the next interval."""

IMPACTS: tuple[Impact, ...] = get_args(Impact)
"""The worst last."""

Texts = Mapping[Language, str]
"""A text by language. Every language of the page is there."""


def in_every_language(texts: Texts) -> dict[Language, str]:
    """The text in each language of the page. English stands in where one is missing, or else the first text
    that there is."""
    fallback = texts.get("en") or next((text for text in texts.values() if text), "")
    return {language: texts.get(language) or fallback for language in LANGUAGES}


class FailureCause(StrEnum):
    """Why a check failed, in words that give no inner name away."""

    REFUSED = "refused"
    TIMEOUT = "timeout"
    UNREACHABLE = "unreachable"
    NAME = "name"
    """The host's name could not be resolved."""
    SECURITY = "security"
    """TLS or its certificate."""
    ANSWER = "answer"
    """It answered, but wrongly."""
    OTHER = "other"


class Figure(Struct, frozen=True):
    """How a stretch of time was spent (ms), counted as for the credits. `before_start_ms` is the part of
    `unmeasured_ms` before anything was known of the component."""

    window_ms: int
    excluded_ms: int = 0
    unmeasured_ms: int = 0
    down_ms: int = 0
    excluded_is_up: bool = False
    before_start_ms: int = 0

    @property
    def gap_ms(self) -> int:
        """For how long monitoring had no data; 0 where that is no more than a restart leaves."""
        gap_ms = self.unmeasured_ms - self.before_start_ms
        return gap_ms if gap_ms > SHORT_GAP_MS else 0

    @property
    def has_large_gap(self) -> bool:
        """Whether the gap is over 1 % of the measured time, so that the uptime alone would mislead."""
        return self.gap_ms * 100 > self.measured_ms

    @property
    def measured_ms(self) -> int:
        return measured_time(self, self.excluded_is_up)

    @property
    def uptime_percent(self) -> str | None:
        """Rounded down to three decimals ("99.499"); None where nothing was measured."""
        measured_ms = self.measured_ms
        return format_percent(measured_ms - self.down_ms, measured_ms) if measured_ms > 0 else None

    @property
    def coverage_percent(self) -> str | None:
        """How much of the time that counts was measured, rounded down to three decimals."""
        counted_ms = self.measured_ms + self.unmeasured_ms
        return format_percent(self.measured_ms, counted_ms) if counted_ms > 0 else None


class ExcludedDowntime(Struct, frozen=True):
    """Downtime that staff have excluded for all customers, and why."""

    down_ms: int
    causes: tuple[str, ...]


class Day(Struct, frozen=True):
    """A local date. `over` is False for today; `corrected`: staff have corrected a part of it."""

    day: date
    figure: Figure
    over: bool = True
    corrected: bool = False


class Quarter(Struct, frozen=True):
    """A calendar quarter or year that is judged as a whole, as far as it has come. Its verdict is like a
    month's."""

    uptime_percent: str | None
    met: bool | None
    over: bool
    can_recover: bool = False


class Month(Struct, frozen=True):
    """A calendar month and the uptime promised for it, if any. `met` is None where nothing was measured or
    promised, or the promise is about a longer period. Then `per_quarter` is set, `length` says whether that
    is a quarter or a year, and the period's latest month has its figures in `quarter`.
    `uncounted_ms` is downtime that the terms' minimum or step of an outage leaves out of `figure`.

    An open period is not `met` only once it would be missed even if all the rest of it were up. Until then,
    one that is below the promise so far `can_recover`, and its `met` is None."""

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
    """How the whole quarter or year was spent, in the month that has its verdict."""
    is_unconfirmed: bool = False
    """Whether the period is breached, and has downtime that only untrusted monitors have reported."""
    excluded: ExcludedDowntime | None = None


class ConditionChange(Struct, frozen=True):
    """A component has a new condition since `at`: an entry of the history and of the feeds.

    The id is stable. `confirmed_at`: when it was certain. `corrected`: staff have stated it. `imported`: it
    comes from a former monitor."""

    id: str
    component: str
    at: int
    condition: Condition
    before: Condition
    confirmed_at: int
    causes: tuple[FailureCause, ...] = ()
    corrected: bool = False
    imported: bool = False


class ComponentOutage(Struct, frozen=True):
    """A component was down from `starts_at` until `ends_at` (None: it still is). `down_ms` is its length so
    far, without excluded maintenance, but with the part that staff have `excluded`."""

    id: str
    component: str
    starts_at: int
    ends_at: int | None
    down_ms: int
    causes: tuple[FailureCause, ...] = ()
    corrected: bool = False
    imported: bool = False
    excluded: ExcludedDowntime | None = None


class Correction(Struct, frozen=True, order=True):
    """Staff stated `at` how a component was from `starts_at` until `ends_at`, whatever was measured."""

    at: int
    component: str
    starts_at: int
    ends_at: int


class Component(Struct, frozen=True):
    """A line of the page. It has its `condition` since `since`; the last report of it came at `as_of`, the
    first thing known of it is of `known_since` (each None where there was no report yet).

    `days`: up to 90, the oldest first, today last. `months`: this one and up to 12 before it, the newest
    first. `outages`: those of these months, the newest first. `corrections`: those about these months.
    `impact`: that of its worst open incident, which changes neither its condition nor a figure."""

    id: str
    name: Texts
    description: Texts
    condition: Condition
    since: int | None
    as_of: int | None
    days: tuple[Day, ...]
    months: tuple[Month, ...]
    outages: tuple[ComponentOutage, ...]
    maintenance_now: bool = False
    known_since: int | None = None
    corrections: tuple[Correction, ...] = ()
    impact: Impact = "none"


class Group(Struct, frozen=True):
    """Components under a heading. A group without a name has no heading."""

    id: str
    name: Texts
    components: tuple[str, ...]


class MaintenanceText(Struct, frozen=True):
    """What staff wrote about planned maintenance, in the languages in which they did. They first
    announced it at `announced_at`, and last reworded it at `edited_at` (ms; 0 if never)."""

    title: Texts
    text: Texts
    announced_at: int
    edited_at: int = 0


Exclusion = Literal["all", "limited", "no promise"]


class MaintenanceWindow(Struct, frozen=True):
    """Planned maintenance of components. `ends_at` is the earlier end where it was cut short."""

    id: str
    components: tuple[str, ...]
    starts_at: int
    ends_at: int
    announced_at: int
    phase: Phase
    excluded: bool
    """Whether its time does not count: the terms say so, and it was announced early enough."""
    title: Texts = {}
    text: Texts = {}
    """What staff wrote about it, as about an incident; empty where they announced only the time."""
    moved: bool = False
    """Whether it was announced again, for other times."""
    exclusion: Exclusion = "all"
    """How much of it the terms can exclude."""
    edited_at: int = 0
    """When it was last reworded or cancelled; 0 if never."""

    @property
    def changed_at(self) -> int:
        """When it was last announced, reworded or cancelled, began or ended."""
        phase_since = {Phase.RUNNING: self.starts_at, Phase.DONE: self.ends_at}.get(self.phase, 0)
        return max(self.announced_at, self.edited_at, phase_since)


class Update(Struct, frozen=True):
    """What staff wrote about an incident: plain text, with blank lines between paragraphs."""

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
    """Staff have added the target's outages in this interval to an incident, or removed them from it. It is
    an interval, because a correction can move or split an outage. In a `Site`, `target` is a component."""

    target: str
    starts_at: int
    ends_at: int
    included: bool


class Incident(Struct, frozen=True):
    """An incident that staff write about. `updates`: the newest first, at least one. `edited_at`: when its
    title last was.

    No public page may show its `targets`, whose ids are private. A private or withdrawn
    incident is never part of a `Site`."""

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
    """The audiences, "subscribers" or "customers", that were notified while the incident named nothing and so
    concerned everybody. All of their members get the later updates too."""

    @property
    def all_components(self) -> tuple[str, ...]:
        """The components, with those that staff have taken off, usually because they have recovered. Their
        outages, subscribers and customers stay with it. Empty if it is about everything, or private."""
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
        """The incident after an update that names these components; None keeps them."""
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
    """An update together with its incident."""

    incident: Incident
    update: Update


Subject = ConditionChange | PostedUpdate | MaintenanceWindow
"""What an entry of the feeds is about."""


class SlaVersion(Struct, frozen=True):
    """Terms in words, which apply from `starts_on` until the day before `ends_on` (None: until further
    notice). `name` is "" where it is not public."""

    name: str
    starts_on: date
    ends_on: date | None
    sections: Mapping[Language, Sequence[Section]]

    @property
    def first_day(self) -> date | None:
        """None for terms that apply from the beginning, as the built-in ones do."""
        return None if self.starts_on == date.min else self.starts_on

    @property
    def folder(self) -> str:
        """Where its page is, in the folder of its document."""
        return f"{self.first_day or 'first'}/"

    @property
    def last_day(self) -> date | None:
        return None if self.ends_on is None else self.ends_on - timedelta(days=1)

    def state_on(self, day: date) -> Literal["coming", "current", "past"]:
        if day < self.starts_on:
            return "coming"
        return "current" if self.ends_on is None or day < self.ends_on else "past"


class SlaDocument(Struct, frozen=True):
    """The versions of a public plan, or of the base (`plan` is None): the earliest first, at least one."""

    id: str
    plan: str | None
    versions: tuple[SlaVersion, ...]

    @property
    def folder(self) -> str:
        """Where its pages are, in the folder of a language."""
        return "sla/" if self.plan is None else f"sla/plans/{self.id}/"

    def version_on(self, day: date) -> SlaVersion:
        """The version in force on `day`; without one the next, and else the last."""
        return next((one for one in self.versions if one.state_on(day) != "past"), self.versions[-1])


class PublicKey(Struct, frozen=True):
    """A key that signs evidence, or did until `retired_at`. `key` is its fingerprint. `used_from` is None
    for a key that was lost and published again: its dates are unknown."""

    key: str
    pem: str
    used_from: int | None
    retired_at: int | None


class Site(Struct, frozen=True):
    """The whole page as of `written_at`. `incidents`, `maintenance` and `changes` (by month) are those of the
    last 13 months, the newest first.

    `silent`: the last report of any component is older than `silent_after_ms`, so that the page says
    that the current state is unknown."""

    vendor: str
    product: Texts
    url: str
    """Where the page is served, without a slash at the end; "" where that is not configured."""
    contact: str
    """A link, or ""."""
    zone: str
    written_at: int
    last_report_at: int | None
    silent: bool
    silent_after_ms: int
    groups: tuple[Group, ...]
    components: Mapping[str, Component]
    incidents: tuple[Incident, ...]
    maintenance: tuple[MaintenanceWindow, ...]
    changes: Mapping[date, tuple[ConditionChange, ...]]
    consumed_until: int | None = None
    """While Kafka is away: up to when all events were read."""
    decides_credits: bool = True
    """Whether the credits of the base and of every public plan follow from figures like these."""
    sla: tuple[SlaDocument, ...] = ()
    """The public terms, the base first; nothing where there is no SLA page."""
    feed_revisions_since: int | None = 0
    """Each change of a maintenance after this instant gets a new id in the feeds. Older entries keep the id
    that 0.2.0 gave them, so that readers do not show them again. None until the database has been read."""
    keys: tuple[PublicKey, ...] = ()
    """The current one first."""
    brand: Brand = Brand()
    targets_note: str = ""
    """The key of a sentence about subscriptions with several targets, or ""."""

    def with_brand(self, brand: Brand) -> Site:
        """The page with the names, logo and colour of the Settings screen."""
        product = {language: brand.name_product(name, self.vendor) for language, name in self.product.items()}
        return replace(self, vendor=brand.company or self.vendor, product=product, brand=brand)

    @property
    def as_of(self) -> int:
        """As of when the page is true."""
        return self.written_at if self.consumed_until is None else min(self.written_at, self.consumed_until)

    def members(self, group: Group) -> list[Component]:
        """The components of a group."""
        return [self.components[name] for name in group.components if name in self.components]

    def month_at(self, ms: int) -> date:
        """The local month of an instant."""
        return month_of(local_date(ms, self.zone))
