"""The row types of `table.py`, which maps old names to new ones. If `new` is empty, there is no successor and
`note` says what to use instead. Otherwise `note` says how the successor differs."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple


class Command(NamedTuple):
    """An old command and its successor. If `old` includes an option, the row matches only command lines with
    that option, and with the same value if `old` gives one."""

    old: str
    new: str = ""
    replace: Mapping[str, str] = {}
    """Maps an old option or argument to its replacement, in which VALUE stands for the option's value. A
    replacement like GARANT_...=VALUE sets an environment variable."""
    note: str = ""
    then: str = ""
    """A second command, which runs if the first succeeds. It gets no option but --dry-run."""
    drops_subscription: bool = False
    """Whether to drop the first argument, a subscription, which the successor reads from the credit's id."""


class Setting(NamedTuple):
    """An old environment variable or Helm chart value, and its successor."""

    old: str
    new: str = ""
    note: str = ""


class Route(NamedTuple):
    """An old HTTP route (`old`: method and path) and its successor (`new`: a path). If `old` includes a
    query, the row matches only requests with that query."""

    service: str
    old: str
    new: str = ""
    answer: Mapping[str, str] = {}
    """Maps old response field names to new ones. A nested field's key is its old path, like "facts.fact"."""
    note: str = ""
    body: Mapping[str, str] = {}
    """Maps the old names of the request's fields to their new names."""
    adds: Mapping[str, str] = {}
    """Fields to add to the request's body, because the old path implied them."""
    paged: bool = False
    """True if the new route is paginated, while the old route returned the whole list."""
    console_page: str = ""
    """The console page to which a removed route redirects, if the console's address is configured."""

    @property
    def has_stayed(self) -> bool:
        """Whether today's API has this route, too."""
        return self.old.partition(" ")[2] == self.new
