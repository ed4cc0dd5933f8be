"""An in-memory copy of the topic `probe.locations`: the calls and alerts received from each location."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import aclosing

import structlog

from garant.events import LocationConfigured, LocationEvent, LocationHeard, MonitorReported
from garant.events.codec import Undecodable, decode_location_event
from garant.time import MINUTE
from shared.kafka.reconnect import Reconnector
from shared.kafka.whole_topic import follow_whole_topic
from shared.settings import KafkaSettings
from shared.topics import PROBE_LOCATIONS

log = structlog.get_logger()

_RETRY_S = 2.0


class HeardLocations:
    """Each location's last request to the HTTPS receiver, and each external monitor's alerts. A location that
    reuses a name starts afresh. `is_read`: the topic has been read to its end. `problem`: why reading
    fails."""

    def __init__(self, kafka: KafkaSettings, client_id: str) -> None:
        self._kafka, self._client_id = kafka, client_id
        self._reconnector = Reconnector(kafka, _RETRY_S, lambda why: log.warning("heard.away", reason=why))
        self._calls: dict[str, LocationHeard] = {}
        self._alerts: dict[str, dict[str, MonitorReported]] = {}
        self.is_read = False

    @property
    def problem(self) -> str:
        return self._reconnector.problem

    def last_call(self, location: LocationConfigured) -> LocationHeard | None:
        """The location's last request to the HTTPS receiver; None if it has made none since it was added."""
        heard = self._calls.get(location.location)
        return heard if heard and _time_of(heard) >= location.added_at else None

    def alerts(self, location: LocationConfigured) -> dict[str, MonitorReported]:
        known, added = self.known_alerts(location.location).items(), location.added_at
        # The first test is only a shortcut: the receiver runs this for every call.
        return {id: one for id, one in known if one.changes[0].received_at >= added or _time_of(one) >= added}

    def known_alerts(self, name: str) -> Mapping[str, MonitorReported]:
        """A monitor's alerts by id, even those of a removed monitor of this name. Treat as read-only."""
        return self._alerts.get(name, {})

    def apply(self, event: LocationEvent) -> None:
        """Stores a location's latest request or alert, and ignores an older event. Events can come out of
        order, because the receiver applies its own events before it reads them back from Kafka. A request
        that is older by a minute or more is stored anyway, because the clock must have been set back."""
        if isinstance(event, LocationHeard):
            if not 0 < _time_of(self._calls.get(event.location, event)) - _time_of(event) < MINUTE:
                self._calls[event.location] = event
        else:
            alerts = self._alerts.setdefault(event.location, {})
            alerts[event.alert] = max(event, alerts.get(event.alert, event), key=_time_of)

    def forget(self, location: str, alert: str) -> None:
        self._alerts.get(location, {}).pop(alert, None)

    async def run(self) -> None:
        """Follows the topic until the task is cancelled. The data is kept while Kafka is unreachable."""
        await self._reconnector.run(self._follow)

    async def _follow(self) -> None:
        async with aclosing(follow_whole_topic(self._kafka, PROBE_LOCATIONS, self._client_id)) as batches:
            async for records in batches:
                for record in records:
                    try:
                        if record.value:
                            self.apply(decode_location_event(record.value))
                        else:
                            self.forget(*(record.key or b"").decode(errors="replace").partition("/")[::2])
                    except Undecodable as error:
                        log.error("heard.undecodable", reason=str(error))
                self.is_read = True
                self._reconnector.recovered()


def _time_of(event: LocationEvent) -> int:
    if isinstance(event, LocationHeard):
        return max(event.at or 0, event.problem_at or 0)
    return max(event.repeated_at or 0, *(one.received_at for one in event.changes))
