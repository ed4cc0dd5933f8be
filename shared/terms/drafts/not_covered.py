"""Explains unknown keys and values in terms: names the right field, or says that Garant lacks the feature."""

from __future__ import annotations

import re
from collections.abc import Collection

from garant.events.terms_forms import LATEST_FORM
from garant.terms import CreditTerms, Maintenance, SupportTerms, Terms, UptimeTerms
from shared.terms.fields.lookup import field_at
from shared.user_input.terms_values import MONTHS_UNIT
from shared.user_input.unknown_keys import KeyPath, explain_unknown_key
from shared.user_input.words import fold_text, nearest

_NOT_COVERED = {
    "promises of latency or throughput": r"\b(latency|throughput|percentile|p9\d+)\b",
    "a mean over instances": r"\binstances?\b|\b(mean|average|weighted)\b(?! time)",
    "tiers that rise with repeats": r"\b(repeat|escalating|recurr|consecutive (months|periods))",
    "rolling periods": r"\b(rolling|trailing)\b|^(last )?\d+ (months|days)$",
    "periods that follow the billing cycle": r"\b(billing (cycle|month|period)|contract year)\b",
    "downtime that counts from the customer's report": r"\b(from|since) (the )?(customer s )?(report|ticket)",
}
_FIELDS = {
    "support.late_credit": r"\b(late|missed|response|responses|support|ticket)\b.*\b(credit|penalt)"
    r"|\b(credit|penalt).*\b(late|missed|response|ticket)|\blate responses?\b",
    "support.resolution": r"\b(resol|restor|workaround|recovery|repair|fix\b|(mt|t)tr\b|r[tp]o\b)",
    "support.out_of_hours": r"\b(out of|outside|after|off) (\w+ )?hours\b",
    "uptime.termination": r"\b(terminat|cancel|exit\b|chronic\b)",
    "uptime.targets": r"\b(per|each|by) (target|product|component|service)|\b(worst|separate)"
    r"|^(products|components|services)$",
    "uptime.measure": r"\b(requests?|errors?|success)\b(?! latency)",
    "uptime.maintenance.windows": r"\b(maintenance|standing|weekly) windows?\b",
    "credits.caps": r"\b(caps?|capped|ceiling)\b|^max(imum)?$"
    r"|\b(max|maximum|limit)\b.*\b(credits?|percent|fees?|amount|refund|total)\b"
    r"|\b(credits?|refund)\b.*\b(max|maximum|limit)\b",
}
_ABOUT_DEADLINE = re.compile(r"\b(hours?|months?|from|after|since|starts?|deadline)\b")
_CLAIMS = "write it like `claim: {within_months: 2}` or `claim: {within_days: 30, from: outage}`"
_HOMES = {
    key: home
    for home, kind in {
        "terms": Terms,
        "uptime": UptimeTerms,
        "maintenance": Maintenance,
        "support": SupportTerms,
        "credits": CreditTerms,
    }.items()
    for key in kind.__struct_encode_fields__
    if key not in ("zone", "credit")
}
"""Maps each key that occurs in only one section to that section, to advise on wrongly indented keys."""


def explain_key(key: str, known: Collection[str]) -> str:
    """Returns the error message, with advice, for a `key` in terms that is not among the `known` keys."""
    words = _split_words(key)
    if (path := _find_field(words, known)) and words.replace(" ", "_") not in known:
        *_, home, name = path.split(".")
        return f"is not known here; write it like `{name}: {field_at(path).example}` under `{home}`"
    if re.search(r"\b(blocks?|increments?)\b|^per (\d+ )?(minute|hour)s?$", words):
        return "is not known here; write it like `credit: {rule: blocks, minutes: 30, percent_of_fee: 5}`"
    if {"within_days", "claim"} & set(known) and _ABOUT_DEADLINE.search(words):
        return f"is not known here; {_CLAIMS}"
    if key == "form" and "effective_on" in known:
        return f"must be at most {LATEST_FORM}; terms of a later form need a later release of Garant"
    if key in _HOMES and nearest(key, known) is None:
        return f"is not known here; it belongs under `{_HOMES[key]}`"
    # In support and quota, words like "repeat" and "usage" mean something else.
    is_about_uptime = not {"outage", "credit", "rule", "below_percent", "claim"}.isdisjoint(known)
    return (is_about_uptime and _explain_not_covered(words)) or explain_unknown_key(key, known)


def explain_value(at: KeyPath, value: str) -> str | None:
    """Returns advice on an unsupported value, such as `period: rolling`, or None if there is no advice."""
    if at[-1] == "within_days" and MONTHS_UNIT.search(value):
        return f"is in months; {_CLAIMS}"
    return _explain_not_covered(_split_words(value)) if at[-1] in ("period", "measure", "rule") else None


def _split_words(text: str) -> str:
    return re.sub(r"[\W_]+", " ", fold_text(re.sub(r"(?<=[a-z])(?=[A-Z])", " ", text[:200])))


def _explain_not_covered(words: str) -> str | None:
    if re.search(r"\b(usage|consumption|metered)\b", words):
        return "usage fees need no field: those that you record for a subscription count towards its credits"
    subject = next((name for name, keys in _NOT_COVERED.items() if re.search(keys, words)), None)
    return subject and f"Garant does not cover {subject}; remove it, and keep that promise by other means"


def _find_field(words: str, known: Collection[str]) -> str | None:
    is_in_support = any(key in known for key in ("first_response", "cloud", "serious"))
    if is_in_support and re.fullmatch(r"credits?|penalt(y|ies)", words):
        words = "late response"
    elif words == "limit" and ("rule" in known or "claim" in known):
        words = "cap"
    elif "notice_hours" in known or "per" in known or "within_days" in known:
        return None  # a cap on maintenance is its `limit`
    elif "claim" in known:
        words = words.replace("request", "")  # a request for a credit is a claim
    return next((name for name, keys in _FIELDS.items() if re.search(keys, words)), None)
