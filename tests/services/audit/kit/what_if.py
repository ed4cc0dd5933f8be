"""Runs `garant what-if` on a story."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from click.testing import CliRunner, Result

from cli.main import app
from garant.events.codec import encode
from garant.terms import Exact, Terms
from tests.services.sla.kit.story import Story, close_month, november, terms_with

EXACT = terms_with(uptime_credit=Exact(), outage_credit=Exact())
"""Instead of a daily rate for each started 24 hours: 30 hours cost CHF 4.11 instead of CHF 6.58."""
OUTAGE = "2026-11-10 00:00", "2026-11-11 06:00"


def month_with_outage() -> Story:
    """An outage of 30 hours, which earns two daily rates of CHF 3.2877."""
    story = november(OUTAGE)
    close_month(story)
    return story


def what_if(folder: Path, story: Story, terms: Terms, *arguments: str, **fields: object) -> Result:
    """Runs the command with `terms` on the history of `story`."""
    history, file = folder / "history.jsonl", folder / "terms.json"
    history.write_bytes(b"\n".join(story.entries))
    file.write_text(json.dumps({**fields, "terms": json.loads(encode(terms))}, indent="\t"))
    return CliRunner().invoke(app, ["what-if", str(file), str(history), *arguments])


def rows(result: Result) -> list[dict[str, Any]]:
    assert result.exit_code == 0, result.output
    found: list[dict[str, Any]] = json.loads(result.stdout)
    return found


def amounts(result: Result) -> list[tuple[str, str, str]]:
    """The month, the credits as they were, and with the other terms."""
    return [(row["month"], row["credits"], row["credits_with_terms"]) for row in rows(result)]
