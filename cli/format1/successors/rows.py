"""The kinds of rows in the table. Where `new` is empty there is no successor, and `note` says what to use;
otherwise `note` says how the successor differs."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple


class Command(NamedTuple):
    """An option in `old` limits the row to command lines that have it, with that value if one is given."""

    old: str
    new: str = ""
    replace: Mapping[str, str] = {}
    """What takes the place of an option or argument. VALUE is the option's value; GARANT_...=VALUE sets a
    setting."""
    note: str = ""
    then: str = ""
    """A second command, which runs if the first succeeds. It gets no option but --dry-run."""
    drops_subscription: bool = False
    """The successor takes the subscription, the first argument, from the credit's id."""


class Setting(NamedTuple):
    """An environment variable, or a value of the chart."""

    old: str
    new: str = ""
    note: str = ""


class Route(NamedTuple):
    """`old` is a method and a path, `new` a path. A query in `old` limits the row to requests with it."""

    service: str
    old: str
    new: str = ""
    answer: Mapping[str, str] = {}
    """Today's name of each old field. Dots lead into objects and lists, by their old names."""
    note: str = ""
    body: Mapping[str, str] = {}
    """Today's name of each old field of the request."""
    adds: Mapping[str, str] = {}
    """Fields of the request that the old path implied."""
    paged: bool = False
    """The old answer was the whole list."""
    console_page: str = ""
    """Where a browser is sent, if the console's address is known."""

    @property
    def has_stayed(self) -> bool:
        """Whether today's API has this route, too."""
        return self.old.partition(" ")[2] == self.new
