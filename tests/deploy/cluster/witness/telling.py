"""The witness: tells an installation what happened, remembers what it told, and says what is left of it."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import replace
from random import Random
from typing import Any

from msgspec import to_builtins

from tests.deploy.cluster.witness.inside import Inside
from tests.deploy.cluster.witness.load import Load
from tests.deploy.cluster.witness.pauses import pauses, worst
from tests.system.faults.publisher import EventStream, Publisher
from tests.system.faults.stories.story import Story, make_story
from tests.system.faults.verifier import Dump, Published
from tests.system.faults.wait_until_idle import verify_when_idle, wait_until_idle

TOLD_S = 600.0
Answer = dict[str, Any]


class Witness:
    """What it is asked, it does, one after another. Everything told by it begins with the fault's name."""

    def __init__(self, inside: Inside, say: Callable[[str], None]) -> None:
        self._inside = inside
        self._say = say
        self._publisher = Publisher(inside)
        self._load: Load | None = None
        self._stories: list[Story] = []
        self._stream: EventStream | None = None
        self._before = 0
        self._since = 0

    def answer(self, question: dict[str, Any]) -> Answer:
        """Does what `do` names, with the other fields. Raises InstallationFailed, ValueError, TypeError."""
        asked = dict(question)
        do = str(asked.pop("do", ""))
        known: dict[str, Callable[..., Answer]] = {
            "prepare": self.prepare,
            "begin": self.begin,
            "more": self.more,
            "end": self.end,
            "state": self.state,
            "verify": self.verify,
        }
        if do not in known:
            raise ValueError(f"the witness cannot {do or 'do nothing'}; it can {', '.join(known)}")
        return known[do](**asked)

    def prepare(self, fault: str, stories: int, seed: int) -> Answer:
        """Starts the subscriptions of so many stories: the journal must have them before the rest is told."""
        rng = Random(f"{seed} {fault}")
        self._stories = [make_story(rng.randrange(10**6), f"{fault}{seed}.{one}") for one in range(stories)]
        self._stream = EventStream(self._publisher, f"{fault}{seed}.", rng)
        self._publisher.start_subscriptions(self._stories)
        wait_until_idle(self._inside.bootstrap, is_alone=False)
        return self.state()

    def begin(self, fault: str, results: int = 0, events: int = 0, targets: int = 60) -> Answer:
        """Begins to tell the stories, and a load of so many records a second."""
        self._before, self._since = self._count, time.time_ns() // 1_000_000
        self._publisher.publish(self._stories, have_started=True)
        if results or events:
            self._load = Load(self._publisher, f"{fault}-{self._since % 10**6}.", results, events, targets)
            self._load.begin()
        return self.state()

    def more(self) -> Answer:
        """Sees to it that something is told: another story, where all are."""
        assert self._stream is not None, "prepare first"
        self._stream.keep_running()
        return self.state()

    def end(self) -> Answer:
        """Returns once everything begun is acknowledged."""
        state = self.state()
        if self._load is not None:
            load, self._load = self._load, None
            load.end()
        self._publisher.wait(TOLD_S)
        return state | {"in_flight": self._count - self._before}

    def state(self) -> Answer:
        return {
            "told": self._count,
            "in_flight": self._count - self._before,
            "telling": not self._publisher.is_done,
            "rate": round(self._load.rate, 1) if self._load is not None else 0.0,
        }

    def verify(self, accounts: str | None = None, within_s: float = 240, committed: bool = True) -> Answer:
        """The verifier's word once all is at rest, and how long each fold stood still since `begin`.

        `accounts`: only promises to accounts that begin so are worked out again; the rest is looked at whole.
        `committed` False: billing's group may have begun anew, as after a restore.
        """
        report, dump = verify_when_idle(
            self._inside.bootstrap,
            self._inside.database,
            self._published,
            accounts,
            self._say,
            within_s=within_s,
            is_alone=False,
            check_billing=committed,
        )
        return {
            **{kind: len(report.of(kind)) for kind in ("lost", "doubled", "wrong")},
            "counts": dict(report.counts),
            "notes": report.notes,
            "errors": [str(error) for error in report.errors[:20]],
            "pauses": self._paused(dump),
        }

    @property
    def _count(self) -> int:
        return self._publisher.count

    def _published(self) -> Published:
        """Probe agents, support and the demonstration publish events here as well."""
        return replace(self._publisher.published(), is_complete=False)

    def _paused(self, dump: Dump) -> dict[str, Any]:
        found = worst(pauses(dump, self._since)) if self._since else {}
        return {fold: to_builtins(one) for fold, one in found.items()}

    def close(self) -> None:
        self._publisher.close()
