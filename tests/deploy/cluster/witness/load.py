"""A steady load: results of many targets that go down and up, and events of accounts, so many a second.

Results come in rounds: one slot of every target, seen from both locations. A round is acknowledged, whole,
before the next is told: so each voter's slots stand on the log in their order, however often something had to
be told again, and the verifier can work out every state from the results alone. Beside them a few events of
accounts make no sense: each is rejected at its place, which shows that the SLA projection goes on.
"""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Iterator
from random import Random

from aiokafka import AIOKafkaProducer
from aiokafka.errors import KafkaError

from tests.system.faults.publisher import Publisher
from tests.system.faults.stories.probed_targets import LOCATIONS
from tests.system.faults.stories.story import Message, encode_event
from tests.system.faults.stories.story_builder import PROBE, TICKETS
from tests.system.oracle.clock import parse, show

STEP_S = 60
BEGINS = parse("2026-09-01T00:00:00.000Z")
CHECK = "tcp:443"
ACCOUNTS = 24
RESTS_S = 0.5


class Load:
    """Tells so many probe `results` and `events` of accounts a second, from `begin` until `end`, in a thread.

    `publisher` keeps account of what was acknowledged. All ids begin with `prefix`."""

    def __init__(self, publisher: Publisher, prefix: str, results: int, events: int, targets: int) -> None:
        if targets < 1 or results < 0 or events < 0:
            raise ValueError("targets must be at least 1, results and events a second at least 0")
        self.told = 0
        """Records acknowledged so far."""
        self._publisher = publisher
        self._prefix = prefix
        self._rounds = rounds(prefix, targets)
        self._round_s = len(LOCATIONS) * targets / results if results else 0.0
        self._event_s = 1 / events if events else 0.0
        self._ends = threading.Event()
        self._thread = threading.Thread(target=self._work, daemon=True)
        self._failure: BaseException | None = None
        self._producer: AIOKafkaProducer | None = None
        self._connecting = asyncio.Lock()
        self.began = 0.0

    def begin(self) -> None:
        self.began = time.monotonic()
        self._thread.start()

    @property
    def rate(self) -> float:
        """Records acknowledged a second, since the beginning."""
        return self.told / max(time.monotonic() - self.began, 1e-9)

    def end(self, within_s: float = 300) -> None:
        """Returns once the round under way is acknowledged. Raises TimeoutError, and what ended it before."""
        self._ends.set()
        self._thread.join(within_s)
        if self._thread.is_alive():
            raise TimeoutError(f"the load was not acknowledged within {within_s:g} s")
        if self._failure is not None:
            raise self._failure

    def _work(self) -> None:
        try:
            asyncio.run(self._run())
        except BaseException as error:
            self._failure = error

    async def _run(self) -> None:
        try:
            await asyncio.gather(
                self._at_pace(self._rounds, self._round_s),
                self._at_pace(([event] for event in senseless(self._prefix)), self._event_s),
            )
        finally:
            if self._producer is not None:
                await self._producer.stop()

    async def _at_pace(self, batches: Iterator[list[Message]], every_s: float) -> None:
        due = time.monotonic()
        while every_s and not self._ends.is_set():
            await self._tell(next(batches))
            due = max(due + every_s, time.monotonic() - 1)  # what an outage kept back is not made up for
            await asyncio.sleep(max(0.0, due - time.monotonic()))

    async def _tell(self, batch: list[Message]) -> None:
        """Returns once every record of it is acknowledged."""
        while batch:
            refused = await self._try(batch)
            self._publisher.uncertain += refused
            if refused:
                await asyncio.sleep(RESTS_S)
            batch = refused

    async def _try(self, batch: list[Message]) -> list[Message]:
        """Sends all of it once; returns what was not acknowledged."""
        try:
            producer = await self._connected()
            sent = [await producer.send(one.topic, one.value, key=one.key.encode()) for one in batch]
        except KafkaError:
            await self._forget()
            return batch
        answers = await asyncio.gather(*sent, return_exceptions=True)
        refused = [one for one, said in zip(batch, answers, strict=True) if isinstance(said, BaseException)]
        taken = [one for one, said in zip(batch, answers, strict=True) if not isinstance(said, BaseException)]
        self._publisher.acknowledged += taken
        self.told += len(taken)
        if refused:
            await self._forget()
        return refused

    async def _connected(self) -> AIOKafkaProducer:
        async with self._connecting:
            if self._producer is None:
                producer = AIOKafkaProducer(
                    bootstrap_servers=self._publisher.installation.bootstrap,
                    acks="all",
                    enable_idempotence=True,
                    linger_ms=5,
                )
                try:
                    await producer.start()
                except BaseException:
                    await producer.stop()
                    raise
                self._producer = producer
            return self._producer

    async def _forget(self) -> None:
        """The next attempt connects anew: a producer that missed an acknowledgement may never recover."""
        async with self._connecting:
            producer, self._producer = self._producer, None
        if producer is not None:
            await producer.stop()


def rounds(prefix: str, targets: int) -> Iterator[list[Message]]:
    """First the declarations, then a slot of every target for each round, for ever."""
    names = [f"{prefix}L{number}" for number in range(targets)]
    plans = [_plan(Random(name)) for name in names]
    yield [_declared(name) for name in names]
    slot = 0
    while True:
        at = show(BEGINS + slot * STEP_S * 1000)
        yield [
            _result(name, location, at, down=slot % every < lasts)
            for location in LOCATIONS
            for name, (every, lasts) in zip(names, plans, strict=True)
        ]
        slot += 1


def senseless(prefix: str) -> Iterator[Message]:
    """Work on requests that nobody opened, spread over accounts, for ever."""
    number = 0
    while True:
        account, number = f"{prefix}LA{number % ACCOUNTS}", number + 1
        event = {
            "type": "WorkLogged",
            "account": account,
            "ticket": f"{account}-{number}",
            "entry": "1",
            "minutes": 5,
            "at": show(BEGINS),
        }
        yield Message(TICKETS, account, encode_event(event))


def _plan(rng: Random) -> tuple[int, int]:
    """(a target's cuts begin every so many slots, and last so many)."""
    return rng.randint(16, 40), rng.randint(2, 8)


def _declared(target: str) -> Message:
    event = {
        "type": "TargetDeclared",
        "target": target,
        "name": "app",
        "interval_s": STEP_S,
        "checks": [{"check": CHECK, "required": True}],
        "locations": list(LOCATIONS),
        "confirm_down": 1,
        "confirm_up": 1,
        "at": show(BEGINS),
    }
    return Message(PROBE, target, encode_event(event))


def _result(target: str, location: str, at: str, *, down: bool) -> Message:
    event = {
        "type": "ProbeResult",
        "target": target,
        "check": CHECK,
        "location": location,
        "slot": at,
        "outcome": "down" if down else "up",
        "rtt_us": None if down else 900,
        "error": "refused" if down else None,
    }
    return Message(PROBE, target, encode_event(event))
