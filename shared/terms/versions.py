"""Which version of the terms of service applies on which date."""

from __future__ import annotations

from datetime import date

from msgspec import UNSET, Struct, UnsetType

from garant.events import TermsPublished, TermsPublishedV2
from garant.terms import (
    BUILT_IN,
    BUILT_IN_VERSION,
    Allowances,
    SupportTerms,
    Terms,
    minutes_of_allowance,
    weekly_minutes,
)
from shared import calendar


class TermsRejected(ValueError):
    """Terms that cannot take effect; the message says why."""


class TermsVersion(Struct, frozen=True, omit_defaults=True):
    """One version of the terms. `number` counts the accepted versions from 1; the built-in one is 0."""

    version: str
    effective_on: date
    terms: Terms
    number: int
    plan: str | None = None
    """The plan that `for_plan` has applied to `terms`, or None for the base terms."""

    def for_plan(self, plan: str | None) -> TermsVersion:
        """This version as it applies to a subscription on `plan`. An unknown plan gets the base terms."""
        if plan not in self.terms.plans:
            return self
        return TermsVersion(self.version, self.effective_on, self.terms.for_plan(plan), self.number, plan)


_BUILT_IN = TermsVersion(BUILT_IN_VERSION, date.min, BUILT_IN, 0)


def no_terms(zone: str) -> TermsVersion:
    """The version that promises nothing. It stands in for built-in terms that never applied."""
    return TermsVersion("none", date.min, Terms(zone, None, None, None, None), 0)


class TermsVersions(Struct):
    versions: list[TermsVersion] = []
    """The versions that apply on at least one day, sorted by `effective_on`. Built-in terms precede them."""
    accepted: list[TermsVersion] = []
    """All accepted versions in order, even replaced ones, because a ticket keeps its version forever."""
    built_in_applied: bool | UnsetType = UNSET
    """False if the vendor's first terms say that the built-in terms never applied. UNSET means that they did
    apply. True is never stored, so that saved states keep the same bytes. Projections compute results under
    the built-in terms in both cases. So code that shows or pays those results must check `is_promised` or use
    `as_promised`."""

    def is_promised(self, version: str) -> bool:
        """Whether the vendor promised the terms named `version`. This is false only for built-in terms that
        the vendor's first terms declared never to have applied."""
        if self.built_in_applied is not False or version != BUILT_IN_VERSION:
            return True
        return any(one.version == version for one in self.accepted)

    def is_promised_on(self, day: date) -> bool:
        """Whether the vendor promised the terms in force on the local date `day` (see `is_promised`)."""
        return self.is_promised(BUILT_IN_VERSION) or self.on(day).number != 0

    def as_promised(self) -> TermsVersions:
        """These versions, with `no_terms` in place of built-in ones that the vendor never promised."""
        if self.is_promised(BUILT_IN_VERSION):
            return self
        return _WithoutBuiltIn(self.versions, self.accepted, built_in_applied=False)

    @property
    def zone(self) -> str:
        """The time zone of all dates, which the first accepted terms fix."""
        return self.accepted[0].terms.zone if self.accepted else BUILT_IN.zone

    def on(self, day: date) -> TermsVersion:
        """The version in force on the local date `day`."""
        for version in reversed(self.versions):
            if version.effective_on <= day:
                return version
        return self.numbered(0)

    def bridge_hours(self, day: date) -> int:
        """A gap in measurements between two outages counts as downtime if it lasts at most this many hours.
        `day` is the day on which the gap begins."""
        return self.on(day).terms.bridge_hours

    def since(self, day: date) -> list[TermsVersion]:
        """The versions in force on the local date `day` or later."""
        return [self.on(day), *(version for version in self.versions if version.effective_on > day)]

    def before(self, number: int) -> TermsVersions:
        """Returns the versions as they were before version `number` was accepted."""
        earlier = TermsVersions()
        for version in self.accepted[: number - 1]:
            _accept(earlier, version)
        return earlier

    def numbered(self, number: int) -> TermsVersion:
        """Returns the accepted version with this number, or the built-in version for 0."""
        return self.accepted[number - 1] if number else _BUILT_IN


class _WithoutBuiltIn(TermsVersions):
    def numbered(self, number: int) -> TermsVersion:
        return super().numbered(number) if number else no_terms(self.zone)


_MAX_WAIT_WEEKS = 520


def publish_terms(versions: TermsVersions, event: TermsPublished, recorded_at: int) -> None:
    """Adds the published terms to `versions`. They replace any version with the same first day.

    Raises TermsRejected if the terms change the time zone, take effect in the past, or have so few support
    hours that a response would hardly ever be due. The vendor's first terms are an exception: they may take
    effect in the past, and they may choose the time zone if the event is a `TermsPublishedV2`.
    """
    zone, is_v2 = versions.zone, isinstance(event, TermsPublishedV2)
    if event.terms.zone != zone and (versions.accepted or not is_v2):
        raise TermsRejected(f"the time zone is {zone} and cannot be changed to {event.terms.zone}")
    if event.terms.zone != BUILT_IN.zone and not is_v2:
        raise TermsRejected(f"terms in the time zone {zone} need the event TermsPublishedV2")
    _check_zone(event.terms.zone)
    recorded_on = calendar.local_date(recorded_at, zone)
    if versions.versions and event.effective_on < recorded_on:
        raise TermsRejected(f"terms recorded on {recorded_on} cannot take effect on {event.effective_on}")
    for terms in event.terms.of_all_plans():
        if terms.support is not None:
            _check_zone(terms.zone if terms.support.zone is None else terms.support.zone)
            _check_response_times(terms.support)
    if not versions.accepted and not event.built_in_applied:
        versions.built_in_applied = False
    new = TermsVersion(event.version, event.effective_on, event.terms, len(versions.accepted) + 1)
    _accept(versions, new)


def _accept(versions: TermsVersions, new: TermsVersion) -> None:
    others = [version for version in versions.versions if version.effective_on != new.effective_on]
    versions.accepted.append(new)
    versions.versions = sorted([*others, new], key=lambda version: version.effective_on)


def _check_zone(name: str) -> None:
    try:
        calendar.zone(name)
    except calendar.UnknownZone as error:
        raise TermsRejected(str(error)) from None


def _check_response_times(support: SupportTerms) -> None:
    """Raises TermsRejected if a deadline could lie more than ten years ahead."""
    weekly = weekly_minutes(support)
    in_open_time = [
        minutes_of_allowance(allowance, support)
        for severity in Allowances.__struct_fields__
        if severity not in support.always_open
        for allowance in support.allowances(severity)
    ]
    if (longest := max(in_open_time, default=0)) > weekly * _MAX_WAIT_WEEKS:
        raise TermsRejected(
            f"with {weekly} minutes of support a week, a first response within {longest} minutes could take "
            "more than ten years; extend the support hours"
        )
