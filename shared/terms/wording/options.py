"""The SLA page's statements about optional fields, taken from the fields' descriptions."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from shared.terms.fields.lookup import used_options
from shared.terms.wording.locale import TermsLocale
from shared.terms.wording.sections import Block, SectionKey


def state_options(locale: TermsLocale, section: SectionKey, part: Struct) -> Iterator[Block]:
    """Yields the statements for the SLA page's `section` about the optional fields that `part` uses."""
    for field, value in used_options(part):
        if field.statement is not None and field.statement[0] == section:
            yield field.statement[1](locale, value)
