"""Promises of SLA pages that Garant cannot keep, by the keys under which people try to write them down."""

from __future__ import annotations

import re
from collections.abc import Collection

from shared.user_input.unknown_keys import explain_unknown_key
from shared.user_input.words import fold_text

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


def explain_key(key: str, known: Collection[str]) -> str:
    """What to tell somebody who wrote `key` in terms where only the `known` keys are allowed."""
    words = re.sub(r"[\W_]+", " ", fold_text(re.sub(r"(?<=[a-z])(?=[A-Z])", " ", key[:200])))
    is_in_support = "first_response" in known or "cloud" in known or "serious" in known
    if is_in_support and re.fullmatch(r"credits?|penalt(y|ies)", words):
        words = "late response"
    elif words == "limit" and ("rule" in known or "at_end" in known):
        words = "cap"
    if any(words.replace(" ", "_") == one for one in known):  # only spelled another way
        return explain_unknown_key(key, known)
    if subject := next((name for name, keys in _KEYS.items() if re.search(keys, words)), None):
        return f"Garant does not cover {subject}; remove it, and keep that promise by other means"
    return explain_unknown_key(key, known)
