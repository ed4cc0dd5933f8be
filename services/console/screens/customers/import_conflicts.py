"""Asks whose values count where both an imported sheet and Garant have changed."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from shared.imports.customers.report import Report

_MAX_QUESTIONS = 100
"""The most rows that get a question of their own. The answer for all rows also covers the others."""


def describe_conflicts(report: Report, answers: Mapping[str, str]) -> dict[str, Any]:
    """Returns the template values for `import_conflicts.html`. An answered row keeps its question, so that
    the answer is submitted again."""
    asked = [row for row in report.rows if any(one.values.get("kind") == "conflict" for one in row.problems)]
    lines = {row.line for row in asked[:_MAX_QUESTIONS]}
    shown = {row.subscription: row for row in report.rows if row.line in lines or row.subscription in answers}
    shown.pop("", None)
    if not shown and not answers:
        return {}
    return {"conflicts": list(shown.values()), "answers": answers}
