"""The form field for a subscription's or location's targets, and the search behind every `ui.picker`."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property

from fastapi import HTTPException
from fastapi.responses import Response

from garant.client.status.targets import TargetResponse
from services.console.screens.customers.screen import SCREEN
from services.console.staff.picker import TargetOptions, Unknown
from services.console.staff.request import RequestContext, StaffRequest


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
        self._form, self.present = request.form, list(present)
        self._options = TargetOptions(request, request.status, sources)
        kind = "targets" if "file" in sources else "console-targets"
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

    def read(self, unknown: Unknown = "ask") -> list[str]:
        """Returns the ids that were picked or typed. An unchanged selection keeps its original order."""
        self._options.allow(self.present)
        ids = self._options.read("targets", unknown=unknown)
        return self.present if set(ids) == set(self.present) else ids
