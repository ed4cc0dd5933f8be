"""When the corrections of an import, and the counts of a backfill, begin to count."""

from dataclasses import dataclass, field

from tests.system.oracle.history import Event

MINUTE = 60_000
WAITS_FOR = {
    "DowntimeCorrected": ("DowntimeCorrected", "RequestsCounted"),
    "RequestsCounted": ("RequestsCounted",),
}
STATED = ("target", "starts_at", "ends_at", "state", "from", "until", "total", "failed")


@dataclass
class WaitingCorrections:
    corrections: list[Event] = field(default_factory=list)
    last_at: int = 0  # when the last one in a batch was recorded
    clocks: list[int] = field(default_factory=list)  # each ClockAdvanced from four minutes after that

    def admit(self, event: Event, now: int) -> list[Event]:
        """The events that count from the entry of `event` on."""
        before = WAITS_FOR.get(event["type"], ())
        targets = {one["target"] for one in self.corrections if one["type"] in before}
        if before and (event.get("batch") or event["target"] in targets):
            batches = [one["batch"] for one in self.corrections if one.get("batch")]
            oldest = [batch for batch in batches if not self._is_whole(batch)][:1]
            self.corrections.append(event)
            if event.get("batch") and (
                event["type"] == "DowntimeCorrected" or oldest in ([], [event["batch"]])
            ):
                self.last_at, self.clocks = now, []
            is_over = all(self._is_whole(one["batch"]) for one in self.corrections if one.get("batch"))
        elif event["type"] == "ClockAdvanced" and self.corrections and now >= self.last_at + 4 * MINUTE:
            self.clocks.append(now)
            is_over = now >= self.clocks[0] + MINUTE
        else:
            return [event]
        if not is_over:
            return []
        admitted, self.corrections = self.corrections, []
        return admitted

    def _is_whole(self, batch: Event) -> bool:
        own = [one for one in self.corrections if one.get("batch") == batch]
        different = {tuple(map(one.get, STATED)) for one in own}
        return bool(len(different) >= batch["size"])
