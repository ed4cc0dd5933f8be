"""Reads the incidents in the responses of Statuspage's public API and of its management API."""

from __future__ import annotations

import json
import re
from datetime import datetime
from typing import Annotated, Any, Literal

from msgspec import Meta, Struct, convert

from shared.imports.outages.problems import ImportRefused, Problem
from shared.user_input.sheets.tables import MAX_TABLE_BYTES
from shared.user_input.text_files import decode_text, find_encoding

_Time = Annotated[datetime, Meta(tz=True)]
_Status = Literal[
    "operational", "degraded_performance", "partial_outage", "major_outage", "under_maintenance", "", None
]
_MAX_PUBLIC_INCIDENTS, _MAX_PAGE_INCIDENTS = 50, 100
_BETWEEN_PAGES = re.compile(r"[\s\ufeff]*")


class _Component(Struct, frozen=True):
    """A component as it was when the file was saved. Its name lacks the name of its group."""

    id: str
    name: str
    status: _Status = None


class _AffectedComponent(Struct, frozen=True):
    """A component as an update names it: "Group - Name" if it is in a group. An old update without components
    has one dummy entry, which has no `code` and a whole sentence as its name."""

    name: str
    code: str = ""
    old_status: _Status = None
    new_status: _Status = None


class _Update(Struct, frozen=True):
    """An incident's update. `display_at` is the time on the page, which staff can move to the real time."""

    status: str
    created_at: _Time
    display_at: _Time | None = None
    affected_components: list[_AffectedComponent] | None = None


class StatuspageIncident(Struct, frozen=True):
    """An incident or a maintenance window, with its newest update first."""

    id: str
    name: str
    status: str
    created_at: _Time
    incident_updates: list[_Update]
    page_id: str = ""
    impact: str | None = None
    updated_at: _Time | None = None
    started_at: _Time | None = None
    resolved_at: _Time | None = None
    scheduled_for: _Time | None = None
    components: list[_Component] | None = None


def is_json(data: bytes) -> bool:
    """Whether the file begins like JSON. A table that begins with a title such as "[Outages]" does not."""
    head = data[:1_000].decode(find_encoding(data[:1_000]), "ignore")
    return bool(re.match(r'\s*(\{\s*["}]|\[\s*[\[\]{])', head))


def read_incidents(data: bytes) -> tuple[list[StatuspageIncident], datetime | None]:
    """Reads one response, or several that follow each other. Returns each incident once, and the time
    before which incidents are probably missing, if there is one. Raises ImportRefused."""
    if len(data) > MAX_TABLE_BYTES:
        raise ImportRefused([Problem("json_too_large", other=str(MAX_TABLE_BYTES // 1_000_000))])
    responses: dict[str, list[list[StatuspageIncident]]] = {"management": [], "public": [], "single": []}
    try:
        for page in _split_pages(decode_text(data)):
            kind = "management"
            if isinstance(page, dict):
                kind = "single" if "incident" in page else "public"
                page = [page["incident"]] if kind == "single" else page.get("incidents", page)
            responses[kind].append(convert(page, list[StatuspageIncident]))
    except (ValueError, RecursionError) as error:
        raise ImportRefused([Problem("not_statuspage", text=str(error)[:200])]) from None
    incidents = [incident for pages in responses.values() for page in pages for incident in page]
    if responses["public"] and not any(incident.resolved_at for incident in incidents):
        raise ImportRefused(
            [Problem("not_statuspage", text="it has no resolved incident; use incidents.json")]
        )
    if len({incident.page_id for incident in incidents}) > 1:
        raise ImportRefused([Problem("several_status_pages")])
    # Responses that were saved at different times repeat incidents, and the latest version counts.
    incidents.sort(key=lambda incident: incident.updated_at or incident.created_at)
    return list({incident.id: incident for incident in incidents}.values()), _find_cut(
        responses["public"], responses["management"]
    )


def find_listing_date(incident: StatuspageIncident) -> datetime:
    """Returns the latest of the dates at which the incident was created, started or scheduled. Statuspage may
    list a backfilled incident or a maintenance window under that date."""
    return max(filter(None, (incident.created_at, incident.started_at, incident.scheduled_for)))


def _find_cut(
    public: list[list[StatuspageIncident]], pages: list[list[StatuspageIncident]]
) -> datetime | None:
    """Returns the time before which incidents are probably missing, or None if the list seems complete.

    `public` has the public API's responses, and `pages` the management API's. A full response may be cut off.
    Only the management API's last page rules that out; a short list of unresolved incidents does not.
    """
    full_pages = [page for page in pages if page and len(page) % _MAX_PAGE_INCIDENTS == 0]
    full = full_pages + [page for page in public if page and len(page) % _MAX_PUBLIC_INCIDENTS == 0]
    if not full or (full_pages and [] in pages):
        return None
    cut = min(find_listing_date(incident) for page in full for incident in page)
    others = (incident for page in pages if len(page) % _MAX_PAGE_INCIDENTS for incident in page)
    return None if any(one.resolved_at and find_listing_date(one) <= cut for one in others) else cut


def _split_pages(text: str) -> list[Any]:
    pages, position = list[Any](), 0
    while (blank := _BETWEEN_PAGES.match(text, position)) and blank.end() < len(text):
        page, position = json.JSONDecoder().raw_decode(text, blank.end())
        first = page[0] if isinstance(page, list) and page else None
        is_list_of_pages = isinstance(first, list) or (isinstance(first, dict) and "page" in first)
        pages += page if is_list_of_pages else [page]  # as `jq --slurp` joins them
    return pages
