"""Which version of the terms of service applies on which date."""

from __future__ import annotations

from datetime import date

from msgspec import Struct

from services.sla.projections.support_hours import weekly_minutes
from shared import calendar
from shared.events import TermsPublished
from shared.terms import (
    BUILT_IN,
    BUILT_IN_VERSION,
    Allowances,
    SupportTerms,
    Terms,
    minutes_of_allowance,
)


class TermsRejected(ValueError):
    """Terms that cannot take effect; the message says why."""


class TermsVersion(Struct, frozen=True):
    """One version of the terms. `number` counts the accepted versions from 1; the built-in one is 0."""

    version: str
    effective_on: date
    terms: Terms
    number: int


_BUILT_IN = TermsVersion(BUILT_IN_VERSION, date.min, BUILT_IN, 0)


class TermsVersions(Struct):
    """Every version of the terms."""

    versions: list[TermsVersion] = []
    """Those in force on some day, by `effective_on`. Before them the built-in version applies."""
    accepted: list[TermsVersion] = []
    """Every accepted version by number: the version of a ticket applies to it for ever."""

    @property
    def zone(self) -> str:
        """The time zone, which is the same in all versions."""
        return BUILT_IN.zone

    def on(self, day: date) -> TermsVersion:
        """The version in force on the local date `day`."""
        for version in reversed(self.versions):
            if version.effective_on <= day:
                return version
        return _BUILT_IN

    def since(self, day: date) -> list[TermsVersion]:
        """The versions in force on the local date `day` or later."""
        return [self.on(day), *(version for version in self.versions if version.effective_on > day)]

    def numbered(self, number: int) -> TermsVersion:
        """The version with this number."""
        return self.accepted[number - 1] if number else _BUILT_IN


_MAX_WAIT_WEEKS = 520


def publish_terms(versions: TermsVersions, event: TermsPublished, recorded_at: int) -> None:
    """Adds the published terms to `versions`. Of two versions for one date the later one counts.

    Raises TermsRejected if they change the time zone, take effect in the past, or open support so rarely that
    a response would hardly ever be due. Only the first terms may take effect on any date.
    """
    if event.terms.zone != versions.zone:
        raise TermsRejected(f"the time zone is {versions.zone} and cannot be changed to {event.terms.zone}")
    recorded_on = calendar.local_date(recorded_at, versions.zone)
    if versions.versions and event.effective_on < recorded_on:
        raise TermsRejected(f"terms recorded on {recorded_on} cannot take effect on {event.effective_on}")
    _check_response_times(event.terms.support)
    others = [version for version in versions.versions if version.effective_on != event.effective_on]
    new = TermsVersion(event.version, event.effective_on, event.terms, len(versions.accepted) + 1)
    versions.accepted.append(new)
    versions.versions = sorted([*others, new], key=lambda version: version.effective_on)


def _check_response_times(support: SupportTerms) -> None:
    """Raises TermsRejected if a first response could be due only after more than ten years."""
    weekly, rows = weekly_minutes(support), support.first_response
    longest = max(
        minutes_of_allowance(getattr(row, severity), support)
        for row in (rows.cloud, rows.on_premises)
        for severity in Allowances.__struct_fields__
    )
    if longest > weekly * _MAX_WAIT_WEEKS:
        raise TermsRejected(
            f"with {weekly} minutes of support a week, a first response within {longest} minutes could take "
            "more than ten years; extend the support hours"
        )
