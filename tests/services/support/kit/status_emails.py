"""What the status service asks support to send to subscribers."""

from __future__ import annotations

from typing import Any

from garant.client.support.contacts import Contact
from garant.time import parse_instant

AT = "2026-11-24T15:21:00.000Z"
NOW = parse_instant(AT)
UNSUBSCRIBE = "https://status.acme.example/fr/unsubscribe/" + "t" * 60
ABOUT: dict[str, dict[str, Any]] = {
    "confirm": {
        "confirm_url": "https://status.acme.example/fr/confirm/x",
        "hours": 48,
        "components": ["API"],
    },
    "change": {
        "condition": "up",
        "components": [{"name": "API", "at": AT, "lasted_ms": 8_100_000}, {"name": "Web", "at": AT}],
    },
    "incident": {
        "title": "Slow answers",
        "status": "identified",
        "paragraphs": ["We found it.", "A fix is on its way."],
        "at": AT,
        "components": [],
        "url": "https://status.acme.example/fr/incidents/i1/",
    },
    "maintenance": {"phase": "announced", "starts_at": AT, "ends_at": AT, "components": ["API"]},
    "corrected": {"components": ["API"], "periods": ["2026-11-01", "2026-06"]},
}


def notification(
    kind: str = "change", language: str = "fr", id: str = "news/1/s1", **more: Any
) -> dict[str, Any]:
    return {
        "id": id,
        "contact": "status-s1",
        "to": "anna@demo.example",
        "language": language,
        "vendor": "Acme SA",
        "product": "Acme Suite",
        "zone": "Europe/Zurich",
        "page_url": f"https://status.acme.example/{language}/",
        "unsubscribe_url": "" if kind == "confirm" else UNSUBSCRIBE,
        "about": {"kind": kind, **ABOUT[kind]},
        **more,
    }


ANNA = Contact("C-1", "A-1", ("anna@demo.example",), "Anna", "en")
