"""The server's half of `ui.picker`, the field in which staff choose customers, subscriptions or targets by
name. The browser keeps the chosen ids in one hidden field, as a form may have only 1,000 fields."""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Iterable
from functools import cached_property
from typing import Any, Literal

from msgspec import Struct

from garant.client import ServiceClient
from garant.client.billing.subscriptions import LIST_SUBSCRIPTION_NAMES
from garant.client.status.targets import LIST_TARGETS, TargetResponse
from services.console.lookups.customers import Customers
from shared.pages.context import PageContext
from shared.pages.forms import is_id
from shared.targets.names import TargetNames
from shared.user_input.words import fold_text, spellings

Unknown = Literal["refuse", "ask", "accept"]
"""What a form does with a typed id that matches nothing: refuse it, ask the person to confirm it, or accept
it. With "accept", the person must still confirm an id that resembles an existing entry."""


class Option(Struct, frozen=True):
    """An entry in a picker. `shows_id` is true if another entry in its list has the same name."""

    id: str
    name: str
    shows_id: bool
    is_unprobed: bool


class Picker(ABC):
    """Looks up customers, subscriptions or targets by name or id. Handlers use `request.pickers[kind]`."""

    unknown_text = "pick_unknown"
    has_people = False
    """Whether the search also finds customers by their contacts. A contact's email address can pick the
    customer outright, but a contact's name only yields a suggestion."""

    def __init__(self, request: PageContext) -> None:
        self._request, self.is_away = request, False
        self._names: dict[str, str] = {}
        self._asked: set[str] = set()
        self._found: dict[str, dict[str, str] | None] = {}
        self.candidates: dict[str, list[Option]] = {}
        """By field name, the options to suggest because `read` refused the text typed in that field."""

    @abstractmethod
    def _search(self, text: str) -> dict[str, str] | None:
        """Returns the names of the best matches by id, or None if the service is unreachable."""

    @abstractmethod
    def _fetch(self, ids: list[str]) -> None:
        """Adds the names of up to 100 ids to `_names`."""

    def read_names(self, ids: Iterable[str]) -> dict[str, str]:
        """Returns the name of each id, or the id itself if it has none. No id is looked up twice."""
        wanted = dict.fromkeys(ids)
        new = (id for id in wanted if id not in self._names and id not in self._asked)
        unread = [id for id in new if is_id(id) and not self.is_away]
        self._asked.update(unread)
        for start in range(0, len(unread), 100):  # the ids go into the URL, whose length is limited
            self._fetch(unread[start : start + 100])
        return {id: self._names.get(id, id) for id in wanted}

    def describe(self, ids: Iterable[str]) -> dict[str, Option]:
        """Returns an option for each id, which templates display with `ui.option_name`."""
        return {one.id: one for one in self.list_options(self.read_names(ids))}

    def search(self, text: str) -> dict[str, str]:
        """Returns the matching names by id. Short names come first: one can type more to find a long name."""
        if text not in self._found:  # reading one typed name searches several times
            self._found[text] = self._search("".join(filter(str.isprintable, " ".join(text.split())))[:100])
        found = self._found[text]
        self.is_away |= found is None
        ranked = sorted((found or {}).items(), key=lambda one: (len(one[1]) if text else 0, one[1].lower()))
        return dict(ranked)

    def list_options(self, names: dict[str, str]) -> list[Option]:
        """Returns an option for each id in `names` (id to name). Options with equal names show their ids."""
        counts = Counter(map(fold_text, names.values()))
        return [
            Option(id, name, id != name and counts[fold_text(name)] > 1, self._is_unprobed(id))
            for id, name in names.items()
        ]

    @staticmethod
    def hidden_field(name: str) -> str:
        """Returns the name of the hidden field that holds the ids picked in the field `name`."""
        return "picked" if name == "targets" else f"{name}_picked"

    def read_one(self, name: str, *, required: bool = True, unknown: Unknown = "refuse") -> str | None:
        """Like `read`, for one id. Typed text overrides a picked id. None if empty or invalid."""
        ids = self.read(name, required=required, unknown=unknown, several=False)
        return ids[0] if ids and name not in self._request.form.errors else None

    def read(
        self, name: str, *, required: bool = False, unknown: Unknown = "refuse", several: bool = True
    ) -> list[str]:
        """Returns the ids that were picked or typed in the field `name`. If the form is shown again,
        recognised names appear as picked, and only the rest remains as text."""
        form, hidden = self._request.form, self.hidden_field(name)
        text = form.text(name, 100_000, required=False)
        picked, left = form.values.get(hidden, "").split() if several or not text else [], list[str]()
        parts = (self.split(text) if several else [text]) if text else []
        for typed in parts:
            if len(found := self._find(typed)) == 1:
                picked += found
            else:
                left.append(typed)
        rest = text if left == parts else ", ".join(left)
        form.values = {**form.values, hidden: " ".join(dict.fromkeys(picked)), name: rest}
        if left:
            self._question(name, left, unknown)
        elif required and not picked:
            form.refuse(name, "form_required")
        return list(dict.fromkeys(picked + left))

    def split(self, text: str) -> list[str]:
        if self._find(text):  # a name may have a comma
            return [text]
        return [part.strip() for part in re.split("[,;\n]", text) if part.strip()]

    def _find(self, typed: str) -> list[str]:
        """Returns the ids of the entries that have `typed` as their id or name. An id wins over other
        entries' names, unless it is also its own entry's name. If the search finds only one entry, `typed`
        may be a part of the name, but only in whole words: "Client 1" does not match "Client 10"."""
        keys = spellings(typed)

        def is_name(name: str) -> bool:
            return any(keys & spellings(one) for one in (name, name.partition(" · ")[0]))

        is_plain_id = typed in self._names and not is_name(self._names[typed])
        found = {typed: self._names[typed]} if is_plain_id else self.search(typed)
        if typed in found and not is_name(found[typed]):
            return [typed]
        if len(found) == 1:
            ((id, name),) = found.items()
            has_words = any(f" {key} " in f" {one} " for key in keys for one in spellings(name))
            if has_words or (self.has_people and "@" in typed):
                return [id]
        return [id for id, name in found.items() if is_name(id) or is_name(name)]

    def _suggest(self, typed: str) -> dict[str, str]:
        return self.search(typed)

    def _is_unprobed(self, _id: str) -> bool:
        return False

    def _question(self, name: str, left: list[str], unknown: Unknown) -> None:
        form = self._request.form
        unusable = [one for one in left if not is_id(one) or self._find(one)]
        first = (unusable or left)[0]
        offered = self.list_options(self._suggest(first))
        message = "pick_away" if self.is_away else self.unknown_text
        if offered and (unusable or unknown == "refuse"):
            form.refuse(name, "pick_which", typed=first[:200])
        elif unusable or (unknown == "refuse" and not self.is_away):
            form.refuse(name, message, typed=", ".join(unusable or left)[:200])
        elif unknown != "accept" or offered:
            form.ask(name, ", ".join(left), message, typed=", ".join(left)[:200])
        self.candidates[name] = offered if name in form.errors else []


class CustomerNames(Picker):
    """The picker for customers, which searches by company, account, subscription or contact."""

    has_people = True

    def __init__(self, request: PageContext, customers: Customers) -> None:
        super().__init__(request)
        self._customers = customers

    def _search(self, text: str) -> dict[str, str] | None:
        return self._request.unless_away(lambda: self._customers.find_all(text))

    def _fetch(self, ids: list[str]) -> None:
        self._customers.read_names(ids)
        self._names |= {id: name for id in ids if (name := self._customers.name(id)) != id}


class SubscriptionNames(Picker):
    """The picker for subscriptions, named by customer and, if a customer has several, by product or plan."""

    def __init__(self, request: PageContext, billing: ServiceClient) -> None:
        super().__init__(request)
        self._billing = billing

    def _search(self, text: str) -> dict[str, str] | None:
        return self._call(search=text.partition(" · ")[0])

    def _fetch(self, ids: list[str]) -> None:
        self._call(subscription=ids)

    def split(self, text: str) -> list[str]:
        ids = self.read_names(text.replace(",", " ").split())
        return list(ids) if self.is_away or ids.keys() <= self._names.keys() else super().split(text)

    def _call(self, **query: Any) -> dict[str, str] | None:
        request, found = self._request, {}
        rows = request.unless_away(lambda: self._billing.call(LIST_SUBSCRIPTION_NAMES, **query))
        self.is_away |= rows is None
        for one in rows or ():
            which = (one.product or one.plan or one.subscription) if one.has_siblings else ""
            which += f" ({one.subscription})" if one.has_twin and which != one.subscription else ""
            where = one.subscription if one.town == "" and one.subscription not in which else one.town
            ended = request.locale.text("pick_ended") if one.ends_on and one.ends_on <= request.today else ""
            found[one.subscription] = " · ".join(filter(None, (one.customer, where, which, ended)))
        self._names |= found
        return found


class TargetOptions(Picker):
    """The picker for the targets that are configured in one of the `sources`. Only a whole name or id
    matches. A partial match could be wrong, as people may type the id of a target that does not exist yet."""

    def __init__(self, request: PageContext, status: ServiceClient, sources: Iterable[str]) -> None:
        super().__init__(request)
        self._status, self._sources, self._allowed = status, set(sources), dict[str, str]()
        self.unknown_text = "target_unknown" if "file" in self._sources else "pick_unknown"

    @cached_property
    def offered(self) -> list[TargetResponse]:
        """All targets of the `sources`, or an empty list if the status service is unreachable."""
        return self._call()

    @cached_property
    def _known(self) -> TargetNames:
        return TargetNames(self._allowed | {one.target: one.name for one in self.offered})

    def allow(self, ids: Iterable[str]) -> None:
        """Accepts these ids without asking for confirmation, even if they are not configured."""
        self._allowed |= {id: id for id in ids}
        vars(self).pop("_known", None)

    def check_service(self) -> None:
        """Sets `is_away` if the status service is unreachable. The call is fast even with many targets."""
        self._call(state="down", limit=1)

    def _search(self, text: str) -> dict[str, str] | None:
        return {one.target: one.name for one in self._call(q=text, limit=200)}

    def _fetch(self, ids: list[str]) -> None:
        self._call(target=ids, limit=len(ids))

    def _call(self, **query: Any) -> list[TargetResponse]:
        call = self._status.call if query else self._status.read_all
        rows = self._request.unless_away(lambda: call(LIST_TARGETS, **query))
        self.is_away |= rows is None
        found = [one for one in rows or () if one.source in self._sources]
        self._names |= {one.target: one.name for one in found}
        return found

    def split(self, text: str) -> list[str]:
        return self._known.split(text)

    def _find(self, typed: str) -> list[str]:
        return [typed] if typed in self._known.names else self._known.candidates(typed)

    def _suggest(self, typed: str) -> dict[str, str]:
        found = self.read_names(self._find(typed)) or self.search(typed)
        return found or self.read_names([close] if (close := self._known.nearest(typed)) else [])

    def _is_unprobed(self, id: str) -> bool:
        return id not in self._names and not self.is_away
