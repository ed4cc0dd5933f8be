"""What the pages with lists share: their length, and how they ask billing."""

from __future__ import annotations

from typing import Annotated, Any

from fastapi import Query
from starlette.exceptions import HTTPException

from services.console.portal.customer_request import CustomerContext

PAGE_LENGTH = 50
After = Annotated[int, Query(ge=0, lt=2**63)]


def ask_billing(request: CustomerContext, *path: str, **query: Any) -> tuple[Any, dict[str, Any]]:
    """Something of the account, and the account itself. Raises HTTPException while billing is away."""
    found = request.call_all(
        {
            "wanted": lambda: request.billing.get(request.own(*path), **query),
            "account": lambda: request.billing.get(request.own()),
        }
    )
    if None in found.values():
        raise HTTPException(503)
    return found["wanted"], found["account"]


def read_page(request: CustomerContext, name: str, after: int | str) -> dict[str, Any]:
    """What a template needs of a page of billing's list `name`."""
    rows, account = ask_billing(request, name, limit=PAGE_LENGTH + 1, after=after)
    following = rows[PAGE_LENGTH - 1]["number"] if rows[PAGE_LENGTH:] else None
    return {name: rows[:PAGE_LENGTH], "next": following, "is_first_page": not after, "account": account}
