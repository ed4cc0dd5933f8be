"""Lets the program that starts a service put an ASGI wrapper around the service's HTTP API."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

if TYPE_CHECKING:  # every command imports this module
    from starlette.types import ASGIApp

_wrapper: Callable[[str, ASGIApp], ASGIApp] | None = None


def set_api_wrapper(wrapper: Callable[[str, ASGIApp], ASGIApp]) -> None:
    """Registers `wrapper`. It gets each starting service's name and app, and returns the app to serve."""
    global _wrapper
    _wrapper = wrapper


def wrap_api(service: str, api: ASGIApp) -> ASGIApp:
    return api if _wrapper is None else _wrapper(service, api)
