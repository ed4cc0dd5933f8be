"""Who did something: the member of staff for whom a program, such as the console, calls a service.

The header `Garant-Author` names that person by staff id. The service stores it with what the request changes.
"""

from __future__ import annotations

import os
import re
from contextvars import ContextVar
from urllib.parse import quote

AUTHOR_LENGTH = 200
CONTACT_PREFIX = "contact/"
"""What the author begins with where a customer's contact did something in the portal; their id follows."""

_author: ContextVar[str | None] = ContextVar("author", default=None)


def current_author() -> str | None:
    """The staff id of whoever sent the request that is being handled, or runs the command; None for a
    program that names nobody, and for a service's own work."""
    return _author.get()


def set_author(author: str | None) -> None:
    """Notes who sent this request. It holds in the threads that handle the request, and nowhere else."""
    _author.set(author and author[:AUTHOR_LENGTH])


def escape_author(author: str) -> str:
    """A staff id as it is stored: what an HTTP header cannot hold is percent-encoded."""
    return re.sub(r"[^ -~\xa0-\xff]", lambda one: quote(os.fsencode(one[0])), author)
