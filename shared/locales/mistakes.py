"""Words validation errors as sentences that say what to enter.

pydantic's own messages are only in English, and some quote a regular expression. The sentences are the
`form_*` texts in this folder, and are chosen by an error's `type` and `ctx`.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cache
from typing import Any

from garant.client.fields import ID
from garant.errors import InvalidValue
from shared.locales.locale import Locale

type Mistake = Mapping[str, Any]
"""One of pydantic's errors, or an entry of `detail` in an API's 422 response."""

_LIMITS = ("min_length", "max_length", "ge", "gt", "le", "lt")
_KEPT = (*_LIMITS, "pattern", "expected", "expected_tags")
"""The keys of pydantic's `ctx` that describe the rule. Other keys may quote the input."""

_BY_TYPE = {
    "form_required": ("missing", "union_tag_not_found"),
    "form_unknown_field": ("extra_forbidden",),
    "form_text": ("string_type",),
    "form_plain": ("string_unicode",),
    "form_whole": ("int_",),
    "form_decimal": ("float_", "decimal_", "finite_number"),
    "form_boolean": ("bool_",),
    "form_day": ("date_",),
    "form_moment": ("datetime_", "timezone_"),
    "form_link": ("url_",),
    "form_list": ("list_type", "tuple_type", "set_type", "frozen_set_type"),
    "form_fields": ("dict_type", "mapping_type", "model_type", "model_attributes_type"),
    "form_json": ("json_",),
}
"""For each text, the beginnings of the error types that it describes."""

_BY_PATTERN = {
    "form_id": (ID,),
    "form_target_id": ("^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$",),
    "form_lowercase_id": ("^[a-z0-9-]{1,40}$",),
    "form_amount": (r"^[0-9]{1,12}(\.[0-9]{1,2})?$", r"^-?[0-9]{1,12}(\.[0-9]{1,2})?$"),
    "form_percent": (r"^[0-9]{1,2}(\.[0-9]{1,2})?$", r"^[0-9]{1,4}(\.[0-9]{1,4})?$"),
    "form_currency_code": ("^[A-Z]{3}$",),
    "form_country_code": ("^[A-Z]{2}$",),
    "form_month": ("^[12][0-9]{3}-(0[1-9]|1[0-2])$", "^(19[7-9][0-9]|20[0-9]{2})-(0[1-9]|1[0-2])$"),
    "form_email": ("^[!-~]+@[!-~]+$",),
    "form_link": ("^(https?://[!-~]+)?$",),
    "form_email_or_link": ("^((https?://|mailto:)[!-~]+|[!-~]+@[!-~]+)?$",),
    "form_unspaced": ("^[!-~]+$",),
    "form_plain": (r"^[^\x00]*$", r"^[^\x00]+$"),
    "form_line": (r"^[^\x00-\x1f]*$", r"^[^\x00-\x1f\x7f]+$"),
    "form_words": (r"^[^\x00]*\w[^\x00]*$",),
    "form_invoice_number": ("^[A-Z0-9-]{0,8}[0-9]{4}-[0-9]{6,7}$",),
    "form_invoice_prefix": ("^[A-Z0-9-]{0,8}$",),
    "form_reference_prefix": ("^[0-9]{0,12}$",),
}
"""For each text, the patterns that it describes. A test finds the patterns of forms that are missing here."""


def summarize_mistake(error: Mistake) -> dict[str, Any]:
    """Returns the `msg`, `type` and `ctx` of a pydantic error in a form that JSON can hold. The result lacks
    the input, which may be personal data."""
    context = error.get("ctx", {})
    kept = {key: context[key] for key in _KEPT if key in context}
    # A text with a validator gets the same type of error as a list, so only the input tells them apart.
    if error["type"] in ("too_short", "too_long") and not isinstance(error["input"], str):
        kept["unit"] = "entries"
    if isinstance(cause := context.get("error"), InvalidValue):
        kept = {"code": cause.code, **cause.values}
    return {
        "msg": error["msg"].removeprefix("Value error, "),
        "type": error["type"],
        "ctx": {key: value if isinstance(value, int | float) else str(value) for key, value in kept.items()},
    }


def word_in_english(error: Mistake) -> str:
    """Returns the sentence for a pydantic error, for commands and APIs. Our own validators keep their
    messages, which have more detail than their translations."""
    mistake = summarize_mistake(error)
    is_ours = mistake["type"] == "value_error" or "input" not in error  # pydantic always adds the input
    return mistake["msg"] if is_ours else word_mistake(_english(), mistake)


@cache
def _english() -> Locale:
    return Locale("en", {})


def word_mistake(locale: Locale, mistake: Mistake) -> str:
    """Returns the translated sentence for a result of `summarize_mistake`. If one of our own validators gave
    no code, the sentence quotes its English message."""
    kind, context = mistake["type"], mistake.get("ctx", {})
    if kind == "value_error":
        key = f"form_{context.get('code')}"
        if key in locale.translations:
            return locale.text(key, **context)
        return locale.text("form_refused", reason=mistake["msg"])
    if pattern := context.get("pattern"):
        keys = (key for key, patterns in _BY_PATTERN.items() if pattern in patterns)
        return locale.text(next(keys, "form_pattern"))
    if choices := context.get("expected") or context.get("expected_tags"):
        return locale.text("form_one_of", choices=choices.replace("' or '", "', '"))
    if name := next((name for name in _LIMITS if name in context), None):
        return _word_limit(locale, name, context[name], is_list="unit" in context)
    keys = (key for key, beginnings in _BY_TYPE.items() if kind.startswith(beginnings))
    return locale.text(next(keys, "form_invalid"))


def _word_limit(locale: Locale, name: str, limit: float | str, *, is_list: bool) -> str:
    """Words a limit such as `ge`. The `limit` of a date is text, like "2026-11-30"."""
    if name == "min_length" and limit == 1:
        return locale.text("form_required")
    if name == "min_length":
        return locale.text("form_too_few" if is_list else "form_too_short", least=limit)
    if name == "max_length":
        return locale.text("form_too_many" if is_list else "form_too_long", most=limit)
    if re.match(r"\d{4}-", str(limit)):
        return locale.text(f"form_day_{name}", limit=limit)
    return locale.text(f"form_{name}", limit=str(limit).removesuffix(".0"))
