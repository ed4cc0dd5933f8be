"""The form field for a subscription's or location's targets, and the search behind every `ui.picker`."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property

from fastapi import HTTPException
from fastapi.responses import Response

from garant.client.status.targets import GET_MEASURING, TargetResponse
from services.console.screens.customers.screen import SCREEN
from services.console.staff.picker import TargetOptions
from services.console.staff.request import RequestContext, StaffRequest
from shared.targets.names import TargetNames


@SCREEN.get("/names/{kind}")
def list_options(request: StaffRequest, kind: str, q: str = "", first: str = "") -> Response:
    """Renders a picker's options for the search text `q`. While `q` is empty, offers the ids in `first`."""
    if (picker := request.pickers.get(kind)) is None:
        raise HTTPException(404)
    names = picker.read_names(first.split()) if first and not q else picker.search(q)
    return request.render("layout/options.html", found=picker.list_options(names), is_away=picker.is_away)


class TargetPicker:
    """The form field `targets`. It offers only targets that are configured in one of the `sources`. `present`
    are the targets that are selected initially, which stay valid even if they are not probed."""

    def __init__(
        self,
        request: RequestContext,
        present: Sequence[str] = (),
        sources: Sequence[str] = ("console", "file"),
    ) -> None:
        self._request, self._form, self.present = request, request.form, list(present)
        self._is_for_subscription = "file" in sources
        self._options = TargetOptions(request, request.status, sources)
        kind = "targets" if self._is_for_subscription else "console-targets"
        self._options.candidates = request.pickers[kind].candidates
        request.pickers[kind] = self._options  # so that the page need not read the names again
        self._options.check_service()

    @property
    def is_away(self) -> bool:
        """Whether at least one of this picker's calls to the status service has gone unanswered."""
        return self._options.is_away

    @property
    def offered(self) -> list[TargetResponse]:
        """All targets of the `sources`. Reading thousands takes seconds, so most forms avoid this."""
        return self._options.offered

    @cached_property
    def probed(self) -> dict[str, str]:
        """The names, by id, of all targets that are configured in the picker's `sources`."""
        return {one.target: one.name for one in self.offered}

    @property
    def picked(self) -> list[str]:
        values = self._form.values
        return list(dict.fromkeys(values.get("picked", "").split())) if values else self.present

    def read(self) -> list[str]:
        """Returns the ids that were picked or typed, and adds a form error for an unknown or removed target.
        An unchanged selection keeps its original order."""
        options, new = self._options, [id for id in self.picked if id not in self.present]
        options.allow(self.present)
        # A target may have been removed since it was picked.
        unknown = [one.id for one in options.describe(new).values() if one.is_unprobed]
        if self._is_for_subscription and (unknown or self._form.values.get("targets")):
            measuring = self._request.unless_away(lambda: self._request.status.call(GET_MEASURING))
            measured = TargetNames.of_monitored((), measuring or {}).names
            options.allow(measured)
            if unknown := [id for id in unknown if id not in measured]:
                self._form.refuse("targets", "target_unknown", typed=", ".join(unknown)[:200])
        ids = options.read("targets")
        return self.present if set(ids) == set(self.present) else ids
