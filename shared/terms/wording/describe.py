"""Puts the terms of one plan into words for customers.

Every sentence states what the projections compute. The text omits whatever is not promised or does not affect
the customer, such as when staff are warned of a deadline. So if the text is unchanged, so are the promises.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from datetime import date

from garant.choices import Language
from garant.terms import Terms
from shared.profile.features import list_features
from shared.terms.rules import pays_even_if_met
from shared.terms.wording import credits, support, uptime
from shared.terms.wording.locale import terms_locale
from shared.terms.wording.own_words import add_own_words
from shared.terms.wording.sections import Block, Paragraph, Section, SectionKey
from shared.user_input.words import fold_text


def describe_terms(
    terms: Terms,
    language: Language,
    plan: str | None = None,
    since: date = date.min,
    default: Language = "en",
) -> list[Section]:
    """Returns the SLA page's sections for `plan`, in order. None or an unknown plan gives the base terms.

    Pass the whole document as `terms`: the base terms' rule for gaps in measurements holds for all plans.
    Holidays before `since` are left out. The vendor's own texts fall back from `language` to `default`.
    """
    locale, own = terms_locale(language).with_severities(terms.severities, default), terms.for_plan(plan)
    blocks: dict[SectionKey, Iterable[Block]] = {}
    if own.uptime is not None:
        blocks["uptime"] = uptime.describe_promise(locale, own.uptime, own.zone)
        blocks["downtime"] = uptime.describe_downtime(locale, own.uptime, terms.bridge_hours)
        blocks["maintenance"] = uptime.describe_maintenance(locale, own.uptime.maintenance, own.zone)
        blocks["uptime_credit"] = credits.describe_uptime_credit(locale, own.uptime, own.outage)
        if own.outage is not None:
            blocks["outage_credit"] = credits.describe_outage_credit(locale, own.outage)
    late_credit = own.support.late_credit if own.support else None
    of_support: dict[SectionKey, Iterable[Block]] = {}
    if own.support is not None:
        of_support["support"] = support.describe_support(
            locale, own.support, own.support.zone or own.zone, since
        )
    if late_credit:  # each kind of credit comes before the rules that apply to all credits
        blocks |= of_support
        blocks["response_credit"] = credits.describe_late_credit(locale, late_credit)
    if late_credit or own.outage or (own.uptime and credits.has_credit(own.uptime)):
        blocks["caps"] = credits.describe_caps(locale, own.credits, own.uptime, own.outage, bool(late_credit))
        blocks["credits"] = credits.describe_settlement(
            locale, own.credits, own.uptime, own.outage, late_credit
        )
    if own.uptime is not None:
        blocks["termination"] = uptime.describe_termination(locale, own.uptime)
    blocks |= of_support
    if own.quota is not None:
        blocks["quota"] = support.describe_quota(locale, own.quota)
    titles = {key: locale.text(f"title_{key}") for key in blocks}
    if pays_even_if_met(own.uptime):
        titles["uptime_credit"] = locale.text("title_downtime_credit")
    sections = (Section(key, titles[key], tuple(its)) for key, its in blocks.items())
    return add_own_words(locale, terms, [one for one in sections if one.blocks], default)


def list_added_sentences(terms: Terms, language: Language) -> dict[str, list[str]]:
    """Returns the SLA page's sentences that Garant adds and the vendor did not choose, by section title."""
    added: dict[str, dict[str, None]] = {}
    for plan in (None, *terms.plans):
        for section in describe_terms(terms, language, plan):
            for block in section.blocks:
                if isinstance(block, Paragraph) and block.is_added:
                    added.setdefault(section.title, {})[block.text] = None
    locale = terms_locale(language)
    added[locale.text("title_transition")] = {describe_transition(language, terms): None}
    return {title: list(texts) for title, texts in added.items()}


def describe_transition(language: Language, *versions: Terms) -> str:
    """Explains which version applies when terms change. Mentions support only if one of `versions` has it."""
    has_support = "tickets" in list_features(versions)
    return terms_locale(language).text("transition" if has_support else "transition_uptime")


def shown_version(version: str, private_plans: Iterable[str]) -> str:
    """Returns the version's name, or "" if the name would reveal a private plan, as "2027-acme" does."""
    letters = _letters(version)
    return "" if any(_letters(plan) in letters for plan in private_plans) else version


def _letters(name: str) -> str:
    """Reduces a name to plain letters and digits, so that "Müller AG" and "muller-ag" are equal."""
    return re.sub(r"[\W_]+", "", fold_text(name)) or name


def word_promise(cause: str, terms: Terms, language: Language) -> tuple[str, str]:
    """Returns two texts from the SLA page: what earns a credit, and how the customer receives the credit.
    `cause` is the kind of credit, such as "uptime". Both are empty if the terms promise no such credit."""
    sections = {str(section.key): section for section in describe_terms(terms, language)}
    if (section := sections.get(f"{cause}_credit")) is None:
        return "", ""
    payment = sections["credits"].blocks if "credits" in sections else ()
    conditions = ("claim", "at_end") if terms.credits.at_end == "forfeited" else ("claim",)
    promise = (one for one in section.blocks if one is section.blocks[0] or one.key == "rest_of_year")
    return " ".join(map(_as_sentences, promise)), " ".join(
        _as_sentences(one) for one in payment if one.key in conditions
    )


def _as_sentences(block: Block) -> str:
    if isinstance(block, Paragraph):
        return block.text
    return " ".join([block.caption, *(f"{label} – {value}." for label, value in block.labelled_rows())])
