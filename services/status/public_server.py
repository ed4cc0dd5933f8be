"""Keeps the released import path of `services.status.public.server`."""

from starlette.types import Receive, Scope, Send

from services.status.public.server import serve_pages

__all__ = ["Receive", "Scope", "Send", "serve_pages"]
