"""The command palette's search. It finds screens by name, and runs each screen's own searches."""

from __future__ import annotations

from functools import partial
from itertools import islice

import structlog
from msgspec import Struct

from garant.client import ServiceAway
from services.console.staff.request import RequestContext
from services.console.staff.screen import Match, Search, find_screens
from shared.user_input.words import matches

log = structlog.get_logger()

_FOUND_MOST = 8
"""How many matches of a screen the palette shows."""


class SearchResults(Struct, frozen=True):
    """The command palette's results. `groups` has the matches by screen name, with the matching screens
    themselves under "". `missing` names the screens that could not be searched."""

    groups: dict[str, list[Match]]
    missing: list[str]


def search_screens(request: RequestContext, text: str) -> SearchResults:
    """Finds `text` in the screens' names, and runs all screens' own searches for it in parallel."""
    links = [link for link in request.links() if link["entry"]]
    screens = [
        Match(link["name"], link["url"], link["shortcut"] and f"g {link['shortcut']}")
        for link in links
        if matches(text, link["name"])
    ]
    names, searches = {link["id"]: link["name"] for link in links}, {}
    for screen in find_screens():
        for number, search in enumerate(screen.searches if text and screen.name in names else ()):
            searches[f"{screen.name} {number}"] = partial(_run, search, request.on_screen(screen), text)
    groups, missing = {"": screens}, []
    for key, (found, is_whole) in request.call_all(searches).items():
        name = names[key.split()[0]]
        groups[name] = [*groups.get(name, ()), *found][:_FOUND_MOST]
        if not is_whole and name not in missing:
            missing.append(name)
    return SearchResults(groups, missing)


def _run(search: Search, request: RequestContext, text: str) -> tuple[list[Match], bool]:
    """Runs one search. Returns its matches, and whether it ran without an error or an unreachable service."""
    try:
        return list(islice(search(request, text), _FOUND_MOST)), not request.away
    except ServiceAway as problem:
        log.warning("console.part_missing", service=problem.service, reason=str(problem))
    except Exception as error:  # whatever is wrong with one screen, the others are still worth showing
        log.error("console.search.failed", screen=request.screen, error=type(error).__name__, exc_info=error)
    return [], False
