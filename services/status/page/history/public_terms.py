"""Selects the accepted terms that the SLA page shows: the base terms, and the plans that are public.

The result reveals nothing about other plans, not even that they exist. A version that changes only those
plans is left out.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import date
from functools import partial
from itertools import groupby

from garant.choices import LANGUAGES, Language
from garant.terms import Terms
from services.status.page.content.config import PageConfig, public_id
from services.status.page.content.model import SlaDocument, SlaVersion
from shared.terms.versions import TermsVersion
from shared.terms.wording.describe import describe_terms, shown_version
from shared.terms.wording.sections import Section

_Words = dict[Language, list[Section]] | None
"""The wording of one version of the terms for one plan, by language. None if the version lacks that plan."""


def public_terms(
    accepted: Sequence[TermsVersion], plans: Sequence[str], default: Language = "en"
) -> tuple[SlaDocument, ...]:
    """Returns the SLA documents of the base terms and of each of `plans` that exists in some version.
    Garant's built-in terms appear only if the caller puts them in `accepted`, because this vendor may never
    have offered them. `default` is the vendor's language."""
    private = {plan for version in accepted for plan in version.terms.plans} - set(plans)
    versions = partial(_versions, accepted, private=private, default=default)
    documents = (
        SlaDocument("" if plan is None else public_id(plan), plan, tuple(versions(plan)))
        for plan in (None, *dict.fromkeys(plans))
    )
    return tuple(document for document in documents if document.versions)


def choose_targets_note(terms: Terms, config: PageConfig) -> str:
    """Returns the translation key of the note on how a subscription's uptime can differ from the components'
    figures, or "" if no note is needed. Plans that are not public are ignored."""
    promises = (terms.for_plan(plan).uptime for plan in (None, *config.public_plans))
    rules = {one.targets for one in promises if one}
    components = [one for group in config.groups for one in group.components]
    if "together" in rules and len(components) > 1:
        return "outages_may_add_up" if "worst" in rules else "outages_add_up"
    return "parts_count_alone" if rules == {"worst"} and any(one.targets[1:] for one in components) else ""


def _versions(
    accepted: Sequence[TermsVersion], plan: str | None, private: set[str], default: Language
) -> Iterator[SlaVersion]:
    """The versions that changed something for `plan`, the earliest first."""
    by_date: dict[date, tuple[TermsVersion, _Words]] = {}
    for version in accepted:
        has_plan = plan is None or plan in version.terms.plans
        describe = partial(describe_terms, version.terms, plan=plan, default=default)
        words = {language: describe(language) for language in LANGUAGES} if has_plan else None
        replaced = by_date.get(version.effective_on)
        if replaced is None or replaced[1] != words:
            by_date[version.effective_on] = version, words
    in_force = (by_date[day] for day in sorted(by_date))
    changes = [next(same) for _, same in groupby(in_force, lambda one: one[1])]
    for number, (version, words) in enumerate(changes, 1):
        if words is not None:
            yield SlaVersion(
                shown_version(version.version, private),
                version.effective_on,
                changes[number][0].effective_on if number < len(changes) else None,
                words,
            )
