"""Words the terms' optional settings for the SLA page. Each field's description supplies its own text."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from shared.terms.fields.lookup import used_options
from shared.terms.wording.locale import TermsLocale
from shared.terms.wording.sections import Block, SectionKey


def state_options(locale: TermsLocale, section: SectionKey, part: Struct) -> Iterator[Block]:
    """Yields the SLA page's text in `section` for each optional setting used in `part` of the terms."""
    for field, value in used_options(part):
        if field.statement is not None and field.statement[0] == section:
            yield field.statement[1](locale, value)
