"""Promises of SLA pages that Garant cannot keep, by the keys under which people try to write them down."""

from __future__ import annotations

import re
from collections.abc import Collection

from shared.terms.model import CreditTerms, Maintenance, SupportTerms, Terms, UptimeTerms
from shared.user_input.unknown_keys import explain_unknown_key
from shared.user_input.words import fold_text, nearest

_KEYS = {
    "credits for late responses": r"\b(late|missed|response|responses|support|ticket)\b.*\b(credit|penalt)"
    r"|\b(credit|penalt).*\b(late|missed|response|ticket)|\blate responses?\b",
    "resolution times": r"\b(resol|restor|workaround|recovery|repair|fix\b|(mt|t)tr\b|r[tp]o\b)",
    "rights to terminate": r"\b(terminat|cancel|exit\b|chronic\b)",
    "promises by request count, error rate or latency": r"\b(requests?|errors?|latency|throughput|success)\b",
    "caps across credits": r"\b(caps?|capped|ceiling)\b|^max(imum)?$"
    r"|\b(max|maximum|limit)\b.*\b(credits?|percent|fees?|amount|refund|total)\b"
    r"|\b(credits?|refund)\b.*\b(max|maximum|limit)\b",
}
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
"""The section of each key that only one has, for keys that were indented wrongly."""


def explain_key(key: str, known: Collection[str]) -> str:
    """What to tell somebody who wrote `key` in terms where only the `known` keys are allowed."""
    words = re.sub(r"[\W_]+", " ", fold_text(re.sub(r"(?<=[a-z])(?=[A-Z])", " ", key[:200])))
    subject = _find_subject(words, known)
    if subject is not None and words.replace(" ", "_") not in known:
        return f"Garant does not cover {subject}; remove it, and keep that promise by other means"
    if key in _HOMES and nearest(key, known) is None:
        return f"is not known here; it belongs under `{_HOMES[key]}`"
    return explain_unknown_key(key, known)


def _find_subject(words: str, known: Collection[str]) -> str | None:
    is_in_support = any(key in known for key in ("first_response", "cloud", "serious"))
    if is_in_support and re.fullmatch(r"credits?|penalt(y|ies)", words):
        words = "late response"
    elif words == "limit" and ("rule" in known or "claim" in known):
        words = "cap"
    elif "notice_hours" in known or "per" in known or "within_days" in known:
        return None  # a cap on maintenance is its `limit`
    elif "claim" in known:
        words = words.replace("request", "")  # a request for a credit is a claim
    return next((name for name, keys in _KEYS.items() if re.search(keys, words)), None)
