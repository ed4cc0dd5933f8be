"""Code from `shared` that Garant no longer uses, kept because a release has published it."""

from __future__ import annotations

from datetime import date
from typing import Any

import yaml
from msgspec import Struct

from shared.calendar import period_containing
from shared.terms.credit_periods import period_length
from shared.terms.fields.lookup import all_fields, field_at
from shared.terms.rules import TermsOn, judged_period
from shared.terms.versions import TermsVersion
from shared.user_input.config import read_untyped
from shared.user_input.yaml_document import parse_document

READERS = {field.key: field.read for field in reversed(all_fields()) if field.read}
NULLS = {field.key: field.synonyms.get(None, ()) for field in all_fields() if field.is_nullable}
IF_EMPTY = {field.key: field.if_empty for field in all_fields() if field.if_empty}
SEVERITY_SYNONYMS = dict.fromkeys(field_at("support.always_open").choices, ())


class YamlMapping(Struct, frozen=True):
    """A parsed YAML mapping: its values, and the YAML nodes, which have the line numbers."""

    data: dict[str, Any]
    root: yaml.Node


def parse_mapping(text: str, name: str, expected: str) -> YamlMapping:
    """Parses `text`, the content of the file `name`, as a YAML mapping. `expected` describes its content
    ("targets and locations"). Values have the types that YAML guesses. Raises ConfigurationInvalid."""
    document = parse_document(text, name, expected)
    document.check()
    return YamlMapping(read_untyped(document), document.root)


def is_quarter(period: str) -> bool:
    return period_length(period) == "quarter"


def terms_of_quarter(terms_on: TermsOn, month: date, starts_on: date) -> TermsVersion | None:
    """The terms of the quarter that contains `month`, or None if uptime is not judged by quarter."""
    period = judged_period(terms_on, month, starts_on)
    return terms_on(max(period.first, starts_on)) if period.length == "quarter" else None


def quarter_name(month: date) -> str:
    """The name of the quarter that contains `month`, such as "2026-Q4"."""
    return period_containing(month, "quarter").name
