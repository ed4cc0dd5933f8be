"""The console's menu, with an entry or a tab for each module in `screens/`."""

from __future__ import annotations

from functools import cache
from importlib import import_module
from pkgutil import iter_modules
from typing import Protocol

from shared.profile.features import Feature


class MenuEntry(Protocol):
    """What the menu shows of a `Screen`."""

    name: str
    position: int
    shortcut: str
    parent: str
    needs: Feature | None
    tabs: tuple[str, ...]


@cache
def read_menu() -> tuple[MenuEntry, ...]:
    """Returns the menu's entries in order. Each module in `screens/` supplies one as its `SCREEN`."""
    screens = import_module("services.console.screens")  # screens are plug-ins, found at run time
    modules = (import_module(f"{screens.__name__}.{one.name}") for one in iter_modules(screens.__path__))
    return tuple(sorted((module.SCREEN for module in modules), key=lambda entry: entry.position))
