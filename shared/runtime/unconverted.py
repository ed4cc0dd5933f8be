"""Recognises data that `garant platform upgrade` has yet to convert. No service may start on it."""

from __future__ import annotations

from collections.abc import Collection

from shared.topics import SLA_STATE

UNFINISHED = "unfinished-upgrade"
"""Marks an unfinished `garant platform upgrade`. It is used as a topic's name and as a schema version."""
_GUIDE = "see docs/operations/upgrade-from-format-1.md"
CONVERT = f"Convert the installation once with `garant platform upgrade`; {_GUIDE}."
_FINISH = f"Run `garant platform upgrade` again, as before, until it shows the totals; {_GUIDE}."
_OLD_TOPIC = "sla.promises.state"
_OLD_TABLES = {"billing": "subscription_facts", "support": "ticket_facts", "status": "hook_calls"}
"""For each service, a table that exists only in the old data format (format 1). The schema version cannot
tell the formats apart, because both began with 0001."""


def describe_unconverted_topics(names: Collection[str], prefix: str) -> str | None:
    """Returns advice for the operator if the topics with `prefix` are not fully converted, otherwise None."""
    topics = f"The topics with the prefix {prefix}" if prefix else "The topics"
    if prefix + UNFINISHED in names:
        return f"{topics} are only partly converted. {_FINISH}"
    if prefix + _OLD_TOPIC in names and prefix + SLA_STATE.name not in names:
        return f"{topics} have format 1. {CONVERT}"
    return None


def describe_unconverted_database(
    service: str, schema: Collection[str], tables: Collection[str]
) -> str | None:
    """Returns advice if the database is not fully converted, otherwise None. The text is the rest of a
    sentence that begins with the database's name."""
    if UNFINISHED in schema:
        return f"is only partly converted. {_FINISH}"
    return f"has format 1. {CONVERT}" if _OLD_TABLES.get(service) in tables else None
