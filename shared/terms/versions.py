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
    """The plan whose sections `terms` has, in what `for_plan` returns; None: the base."""

    def for_plan(self, plan: str | None) -> TermsVersion:
        """This version as it applies to a subscription on `plan`. An unknown plan is the base."""
        if plan not in self.terms.plans:
            return self
        return TermsVersion(self.version, self.effective_on, self.terms.for_plan(plan), self.number, plan)


_BUILT_IN = TermsVersion(BUILT_IN_VERSION, date.min, BUILT_IN, 0)


def no_terms(zone: str) -> TermsVersion:
    """The version that promises nothing. It stands in for built-in terms that never applied."""
    return TermsVersion("none", date.min, Terms(zone, None, None, None, None), 0)


class TermsVersions(Struct):
    """Every version of the terms."""

    versions: list[TermsVersion] = []
    """Those in force on some day, by `effective_on`. Before them the built-in version applies."""
    accepted: list[TermsVersion] = []
    """Every accepted version by number: the version of a ticket applies to it for ever."""
    built_in_applied: bool | UnsetType = UNSET
    """False where the first terms say so; else unset, which keeps the bytes of saved states. The projections
    conclude under the built-in terms all the same. Whoever shows or pays their results asks
    `is_promised`, or reads `as_promised`."""

    def is_promised(self, version: str) -> bool:
        """Whether the vendor stands by what was concluded under the terms with this name."""
        if self.built_in_applied is not False or version != BUILT_IN_VERSION:
            return True
        return any(one.version == version for one in self.accepted)

    def is_promised_on(self, day: date) -> bool:
        """`is_promised` for what is judged by the terms of a local date, such as a quota year's first."""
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
        """The longest unmeasured time that counts as down when it begins on `day`."""
        return self.on(day).terms.bridge_hours

    def since(self, day: date) -> list[TermsVersion]:
        """The versions in force on the local date `day` or later."""
        return [self.on(day), *(version for version in self.versions if version.effective_on > day)]

    def before(self, number: int) -> TermsVersions:
        """The versions as they were before the one with this number was accepted."""
        earlier = TermsVersions()
        for version in self.accepted[: number - 1]:
            _accept(earlier, version)
        return earlier

    def numbered(self, number: int) -> TermsVersion:
        """The version with this number."""
        return self.accepted[number - 1] if number else _BUILT_IN


class _WithoutBuiltIn(TermsVersions):
    def numbered(self, number: int) -> TermsVersion:
        return super().numbered(number) if number else no_terms(self.zone)


_MAX_WAIT_WEEKS = 520


def publish_terms(versions: TermsVersions, event: TermsPublished, recorded_at: int) -> None:
    """Adds the published terms to `versions`. Of two versions for one date the later one counts.

    Raises TermsRejected if they change the time zone, take effect in the past, or open support so rarely that
    a response would hardly ever be due. Only the first terms may take effect on any date, and only they, as
    `TermsPublishedV2`, may choose the time zone.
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
