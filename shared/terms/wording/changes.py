"""What differs between two versions of the terms, in words."""

from __future__ import annotations

from collections.abc import Sequence
from typing import get_args

from msgspec import Struct

from shared.terms.wording.sections import Block, Paragraph, Section, SectionKey, Table

_DETAILS = ("downtime", "maintenance", "credits", "commitments")
"""Sections that only give details of other promises, and vanish when those promises are removed. Their
removal is not listed as a change. If it were, readers would wrongly think that credit is no longer owed, or
that downtime in maintenance no longer counts."""


class SectionChange(Struct, frozen=True):
    """The statements of a section that no longer hold, and those that are new. Either may be empty."""

    title: str
    before: list[str]
    after: list[str]


def compare_sections(before: Sequence[Section], after: Sequence[Section], colon: str) -> list[SectionChange]:
    """Returns the sections that differ, in page order. `colon` separates a row's label from its value."""
    titles = {_subject(section): section.title for section in (*before, *after)}
    changes = []
    for subject, title in sorted(titles.items(), key=lambda one: get_args(SectionKey).index(one[0][0])):
        was = [block for one in before if _subject(one) == subject for block in one.blocks]
        now = [block for one in after if _subject(one) == subject for block in one.blocks]
        if set(was) != set(now) and (now or subject[0] not in _DETAILS):
            changes.append(SectionChange(title, _only_in(was, now, colon), _only_in(now, was, colon)))
    return changes


def _subject(section: Section) -> tuple[SectionKey, str]:
    """Identifies a section across versions by its key. All clauses share one key, so their title is added."""
    return section.key, section.title if section.key == "clause" else ""


def _only_in(blocks: Sequence[Block], others: Sequence[Block], colon: str) -> list[str]:
    counterparts = {block.key: block for block in others}
    statements = []
    for block in blocks:
        if block in others:
            continue
        if isinstance(block, Paragraph):
            statements.append(block.text)
            continue
        rows, other = block.labelled_rows(), counterparts.get(block.key)
        if isinstance(other, Table) and [row[0] for row in other.rows] == [row[0] for row in block.rows]:
            # A changed row makes sense on its own only if no row was added or removed.
            rows = [row for row in rows if row not in other.labelled_rows()]
        statements += [block.caption, *(f"{label}{colon}{value.removesuffix('.')}." for label, value in rows)]
    return statements
