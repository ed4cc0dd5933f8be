"""The field in which a subscription gets its targets. A target that nobody probes leaves it unmeasured, so
they are picked from a list; what is typed instead must name one, or be confirmed."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from garant.client.status.targets import LIST_TARGETS
from services.console.pages.forms import is_id
from services.console.staff.request import RequestContext
from shared.targets.names import TargetNames
from shared.user_input.words import spellings


class TargetChoice(Struct, frozen=True):
    """A line of the list. `words` are what finds it."""

    target: str
    name: str
    words: str
    is_picked: bool
    is_unprobed: bool


class TargetPicker:
    """`present` are the targets that the subscription has: they may stay, whether they are probed or not.
    Only targets that are configured in one of the `sources` are offered.

    The browser keeps the ticked ids in the one field `picked`, as a form may have only 1,000 fields."""

    def __init__(
        self,
        request: RequestContext,
        present: Sequence[str] = (),
        sources: Sequence[str] = ("console", "file"),
    ) -> None:
        self._form, self._present = request.form, list(present)
        rows = request.start(lambda: request.status.read_all(LIST_TARGETS))()
        self.is_away = rows is None
        self.offered = [one for one in rows or () if one.source in sources]
        self.probed = {one.target: one.name for one in self.offered}
        self._nearest: str | None = None

    @property
    def picked(self) -> list[str]:
        """The ids that are ticked."""
        values = self._form.values
        return list(dict.fromkeys(values.get("picked", "").split())) if values else self._present

    def list_choices(self) -> list[TargetChoice]:
        """Those that are ticked, then the others by name."""
        picked = dict.fromkeys(self.picked)
        by_name = sorted(self.probed, key=lambda id: self.probed[id].casefold())
        names = {id: self.probed.get(id, id) for id in (*picked, *self._present, *by_name)}
        slips = {self._nearest: self._form.values.get("targets", "")}  # so that it is offered
        return [
            TargetChoice(
                target=id,
                name=name,
                words=" ".join(sorted(spellings(f"{name} {id} {slips.get(id, '')}"))),
                is_picked=id in picked,
                is_unprobed=not self.is_away and id not in self.probed,
            )
            for id, name in names.items()
        ]

    def read(self) -> list[str]:
        """The ids that were ticked or typed; in their present order where they are the present ones."""
        known = TargetNames({id: id for id in self._present} | self.probed)
        typed = known.split(self._form.text("targets", 100_000, required=False))
        ids = list(dict.fromkeys([*self.picked, *(known.find(one) or one for one in typed)]))
        if unknown := [one for one in ids if one not in known.names]:
            self._question(unknown, known)
        return self._present if set(ids) == set(self._present) else ids

    def _question(self, unknown: list[str], known: TargetNames) -> None:
        form = self._form
        ambiguous = next((one for one in unknown if known.candidates(one)), None)
        if ambiguous is not None:
            form.refuse("targets", "target_ambiguous", typed=ambiguous)
            return
        impossible = [one for one in unknown if not is_id(one)]
        values = {"typed": ", ".join(impossible or unknown)[:200]}
        message = "targets_unchecked" if self.is_away else "target_unknown"
        if not self.is_away and (close := known.nearest((impossible or unknown)[0])):
            self._nearest = close
            message, values = "target_nearest", {**values, "name": known.names[close], "target": close}
        if impossible:
            form.refuse("targets", message, **values)
        else:
            form.ask("targets", ", ".join(unknown), message, **values)
