"""Asks whose values count where both an imported sheet and Garant have changed."""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import sha256
from typing import Any

from services.console.staff.request import RequestContext
from shared.customer_import.report import Report

_MAX_QUESTIONS = 100
"""The most rows that get a question of their own. The answer for all rows also covers the others."""


def read_answers(request: RequestContext, data: bytes) -> dict[str, str]:
    """Reads the answers for `ImportChoices`. Answers that were given for another file than `data` are
    dropped, because the form stays on the page when a person chooses a new file."""
    sent = request.form.values
    if sent.get("conflicts_of") != sha256(data).hexdigest():
        return {}
    return {
        name.removeprefix("conflict-"): answer
        for name, answer in sent.items()
        if name.startswith("conflict-") and answer in ("sheet", "garant")
    }


def describe_conflicts(report: Report, answers: Mapping[str, str], data: bytes) -> dict[str, Any]:
    """Returns the template values for `import_conflicts.html`. An answered row keeps its question, so that
    the answer is submitted again."""
    asked = [row for row in report.rows if any(one.values.get("kind") == "conflict" for one in row.problems)]
    lines = {row.line for row in asked[:_MAX_QUESTIONS]}
    shown = {row.subscription: row for row in report.rows if row.line in lines or row.subscription in answers}
    shown.pop("", None)
    if not shown and not answers:
        return {}
    return {"conflicts": list(shown.values()), "answers": answers, "conflicts_of": sha256(data).hexdigest()}
