"""When the corrections of an import begin to count."""

from dataclasses import dataclass, field

from tests.oracle.history import Event

MINUTE = 60_000


@dataclass
class WaitingCorrections:
    corrections: list[Event] = field(default_factory=list)
    last_at: int = 0  # when the last one in a batch was recorded
    clocks: list[int] = field(default_factory=list)  # each ClockAdvanced from four minutes after that

    def admit(self, event: Event, now: int) -> list[Event]:
        """The events that count from the entry of `event` on."""
        targets = {one["target"] for one in self.corrections}
        if event["type"] == "DowntimeCorrected" and (event.get("batch") or event["target"] in targets):
            self.corrections.append(event)
            if event.get("batch"):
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
        different = {(one["target"], one["starts_at"], one["ends_at"], one["state"]) for one in own}
        return bool(len(different) >= batch["size"])
