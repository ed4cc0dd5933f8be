"""Converts the database of the status page."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import partial
from hashlib import sha256
from itertools import product
from typing import Any, get_args

from msgspec import json

from cli.format1.converted_history import ConvertedHistory
from cli.format1.databases.announcements import find_new_keys
from cli.format1.databases.history import read_events
from cli.format1.databases.new_database import NewDatabase
from cli.format1.databases.old_database import OldDatabase, Values
from garant.choices import LANGUAGES
from garant.client.status.incidents import Impact
from garant.events.codec import decode_event
from services.status.page.content.model import in_every_language
from services.status.runtime.idempotency import digest_request
from shared.requests.status.page import NewIncident, NewUpdate
from shared.topics import UPTIME_CHANGES

_PURPOSES = {"confirm": "confirm", "news": "change", "forget": "erase"}


def convert_status(sources: Mapping[str, OldDatabase], new: NewDatabase, history: ConvertedHistory) -> None:
    old = sources["status"]
    incidents = {row["incident"]: row for row in old.rows("incidents")}
    new.copy(old, "incidents", lambda row: _decode_components(row) | {"title": _fill_languages(row["title"])})
    new.copy(old, "incident_updates", partial(_convert_update, incidents))
    announced = {row["entry"]: row["at"] for row in old.rows("noted")}
    announced |= find_new_keys(announced, read_events(history, UPTIME_CHANGES, decode_event))
    new.insert("announced", ({"key": key, "at": at} for key, at in announced.items()))
    new.copy(old, "askings", _decode_components)
    new.copy(old, "subscribers", _decode_components)
    new.insert("notifications", _read_notifications(old))
    new.copy(old, "hooks", _convert_webhook)
    new.copy(old, "hook_calls")
    new.migrate()


def _decode_components(row: Values) -> Values:
    return {"components": row["components"] and json.decode(row["components"])}


def _fill_languages(stored: str) -> dict[Any, str]:
    """Returns a stored text in every language. Missing translations get the fallback that format 1 showed."""
    texts = json.decode(stored)
    return in_every_language({one: texts[one] for one in LANGUAGES if one in texts})


def _convert_update(incidents: Mapping[str, Values], row: Values) -> Values:
    digest = _find_request_digest(incidents[row["incident"]], row) if row["idempotency_key"] else None
    return {"text": _fill_languages(row["text"]), "request_digest": digest or row["request_digest"]}


def _find_request_digest(incident: Values, update: Values) -> str | None:
    """Recomputes the digest of an update's request in the new format, so that a retry is still recognised.

    The request is reconstructed by trying field values until they match the old digest. Returns None if
    nothing matches, as when the incident's components changed later. A retry is then refused as a conflict.
    """
    choices = {
        "text": [json.decode(update["text"])],
        "status": [None, update["status"]],
        "impact": [None, *get_args(Impact)],
        "components": [None, (), tuple(json.decode(incident["components"]))],
        "at": [None, update["at"]],
    }
    for values in product(*choices.values()):
        fields = dict(zip(choices, values, strict=True))
        if _old_digest(b"Saying", fields) == update["request_digest"]:
            return digest_request(NewUpdate.model_construct(**fields), update["incident"])
        fields["title"] = json.decode(incident["title"])
        if _old_digest(b"Opening", fields) == update["request_digest"]:
            return digest_request(NewIncident.model_construct(**fields))
    return None


def _old_digest(kind: bytes, fields: Values) -> str:
    return sha256(kind + json.encode(fields, order="sorted")).hexdigest()


def _read_notifications(old: OldDatabase) -> Iterator[Values]:
    """Yields the queued notifications with their old ids. The old notify service may have received some of
    them already, and support recognises those by their ids."""
    for row in old.rows("mails"):
        if row["refused"] is None:
            yield old.rename("mails", row) | {
                "purpose": _PURPOSES[row["purpose"]],
                "recipient": row["contact"].removeprefix("status-"),
                "body": json.decode(row["body"] or "null"),
            }


def _convert_webhook(row: Values) -> Values:
    changes = _decode_components(row)
    return changes | {"request_digest": sha256(json.encode([row["url"], changes["components"]])).hexdigest()}
