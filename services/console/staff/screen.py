"""A screen of the console: its name, menu position, shortcut and routes.

A screen is a module in `screens/` with a `SCREEN`. The folder `templates/NAME/` has its templates, and a file
of texts for each language. The console discovers screens, so they need no registration.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import KW_ONLY, dataclass
from typing import Any, cast

from fastapi import APIRouter, Depends, Request
from fastapi.responses import HTMLResponse
from msgspec import Struct

from garant.choices import Role
from services.console.access.errors import RoleMissing
from services.console.staff.menu import read_menu
from services.console.staff.request import RequestContext
from shared.pages.errors import SignInNeeded
from shared.profile.features import Feature


class Match(Struct, frozen=True):
    """Something that the command palette found. `detail` says what it is, in a few words."""

    title: str
    url: str
    detail: str = ""


Search = Callable[[RequestContext, str], Iterable[Match]]
"""A screen's search for the command palette, which finds things by a part of their id or name."""


@dataclass(eq=False)
class Screen:
    """A section of the console, with its routes and its place in the menu.

    `name` is the first part of its URLs, and the name of its template folder. `position` orders the menu and
    the tabs. `shortcut` is the key to press after "g". A screen with a `parent` is a tab of that menu entry,
    and can use the parent's texts. The screen is listed only if the feature that it `needs` is in use. Each
    of its `tabs` is both the second part of a page's URL and the translation key of its title. `is_routine`
    is the default for all its forms: see `post`.
    """

    name: str
    _: KW_ONLY
    position: int
    shortcut: str
    parent: str = ""
    needs: Feature | None = None
    tabs: tuple[str, ...] = ()
    is_routine: bool = False

    def __post_init__(self) -> None:
        self.routes = APIRouter(prefix=f"/{self.name}", default_response_class=HTMLResponse)
        self.searches: list[Search] = []

    def get[Handler: Callable[..., Any]](self, path: str = "") -> Callable[[Handler], Handler]:
        """Registers a handler for a page, which everybody who is signed in may open."""
        return self.routes.get(path, response_model=None)

    def post[Handler: Callable[..., Any]](
        self, path: str, *roles: Role, is_routine: bool | None = None
    ) -> Callable[[Handler], Handler]:
        """Registers a handler for a form, which only people with one of the `roles` may send.

        The form also needs a full session: one that is under 12 hours old, and did not begin with an emailed
        link. `is_routine` waives that. Set it for work on tickets and incidents that moves no money, and for
        forms that change nothing.
        """
        needs_full_session = not (self.is_routine if is_routine is None else is_routine)

        def check_access(request: Request) -> None:
            if (session := request.state.session) is None:
                raise SignInNeeded
            if not session.person.has(*roles):
                raise RoleMissing(roles)
            if needs_full_session and session.is_restricted(request.app.state.console.clock()):
                raise SignInNeeded

        return self.routes.post(path, response_model=None, dependencies=[Depends(check_access)])

    def search(self, search: Search) -> Search:
        """Registers a search function, so that the command palette finds what this screen shows."""
        self.searches.append(search)
        return search


def find_screens() -> tuple[Screen, ...]:
    """Every screen, in the order of the menu."""
    return cast("tuple[Screen, ...]", read_menu())
