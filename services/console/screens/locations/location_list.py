"""The list of locations: those that staff have added, and those that report through Kafka."""

from __future__ import annotations

from fastapi.responses import Response

from garant.client.status.locations import GET_RECEIVER, LIST_DISAGREEMENTS, LIST_LOCATIONS
from garant.client.status.targets import GET_PROBING
from services.console.lookups.batch import Batch
from services.console.screens.locations.screen import SCREEN
from services.console.screens.targets.screen import list_present
from services.console.staff.request import StaffRequest


@SCREEN.get()
def show(request: StaffRequest) -> Response:
    """Lists all locations with their problems."""
    with Batch(request, request.status) as status:
        added, receiver = status.call(LIST_LOCATIONS), status.call(GET_RECEIVER)
        probing, disagreements = status.call(GET_PROBING), status.call(LIST_DISAGREEMENTS)
    on_kafka = found.locations if (found := probing()) else []
    return request.render(
        "list.html",
        added=added() or [],
        receiver=receiver(),
        disagreements=disagreements(),
        on_kafka=on_kafka,
        present=list_present(on_kafka, request.now),
        counts=(found and found.targets_by_location) or {},
    )
