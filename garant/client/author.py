"""Tracks the author of a change: the member of staff on whose behalf a program, such as the console, calls a
service.

The HTTP header `Garant-Author` carries that person's staff id. The service stores the id with every change
that the request makes.
"""

from __future__ import annotations

import os
import re
from contextvars import ContextVar
from urllib.parse import quote

AUTHOR_LENGTH = 200
CONTACT_PREFIX = "contact/"
"""The prefix of the author when a customer's contact, and not staff, made a change in the portal. The
contact's id follows the prefix."""

_author: ContextVar[str | None] = ContextVar("author", default=None)


def current_author() -> str | None:
    """Returns the staff id of the person who sent the current request or runs the current command.

    Returns None if the calling program named no author, and during a service's background work.
    """
    return _author.get()


def set_author(author: str | None) -> None:
    """Sets the author of the current request. The value is in a context variable, so other requests do not
    see it."""
    _author.set(author and author[:AUTHOR_LENGTH])


def escape_author(author: str) -> str:
    """Percent-encodes the characters of a staff id that an HTTP header cannot hold. Services store the id in
    this form."""
    return re.sub(r"[^ -~\xa0-\xff]", lambda one: quote(os.fsencode(one[0])), author)
