"""Keeps the released import path of `services.status.public.static_server`."""

from services.status.public.static_server import NoPages, application, serve_only

__all__ = ["NoPages", "application", "serve_only"]
