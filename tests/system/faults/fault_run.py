"""Breaks one installation by one fault after another, while stories are published, and verifies what is
left."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from random import Random
from typing import NamedTuple

from tests.system.faults.faults import Fault
from tests.system.faults.local_installation import LocalInstallation
from tests.system.faults.other_producer import OtherProducer
from tests.system.faults.publisher import EventStream, Publisher
from tests.system.faults.small_disk import SmallDisk
from tests.system.faults.stories.poison import make_poison
from tests.system.faults.stories.story import make_story, new_terms
from tests.system.faults.verifier import Report, read_dump
from tests.system.faults.wait_until_idle import verify_when_idle, wait_until_idle

REPEATED = ("uptime.changes", "subscription.events", "sla.credits", "sla.quota")


class Injection(NamedTuple):
    """How often a fault was injected, and how many events were published meanwhile."""

    times: int
    in_flight: int


class FaultRun:
    """Everything random in it follows from `seed`."""

    def __init__(
        self, installation: LocalInstallation, seed: int, report: Callable[[str], None], is_long: bool
    ) -> None:
        self._installation, self._seed, self._report, self._is_long = installation, seed, report, is_long
        self._publisher = Publisher(installation)

    def inject(self, fault: Fault, stories: int) -> Injection:
        """Inject the fault while so many stories are published. Return once everything is published, and
        every service is ready. Raises InstallationFailed for what does not come back."""
        self._report(f"{fault.name}: {fault.description}; {stories} stories")
        prefix, rng = self.prefix(fault), Random(f"{self._seed} {fault.name}")
        poison = make_poison(rng) if fault.name == "poison" else []
        messages = [new_terms()] if fault.name == "kill" else []
        before = self._publisher.count
        if fault.name == "librdkafka":
            self._publisher.other_producer = OtherProducer(self._installation.bootstrap, Random(rng.random()))
        self._publisher.publish(
            [make_story(rng.randrange(10**6), f"{prefix}{number}") for number in range(stories)],
            poison,
            messages,
        )
        stream = EventStream(self._publisher, prefix, rng, is_long=self._is_long)
        times = fault.inject(self._installation, rng, stream)
        in_flight = self._publisher.count - before
        self._publisher.wait()
        self._publisher.other_producer = None
        self._installation.wait_until_ready()
        if fault.name == "repeats":
            times = self._repeat_events()
        return Injection(times or len(poison), in_flight)

    def prefix(self, fault: Fault) -> str:
        """How the ids of everything begin that is published during the fault."""
        return f"{fault.name}{self._seed}."

    def verify(self, accounts: str | None = None) -> Report:
        """What is lost, doubled or wrong, by the independent verifier. `accounts` is explained there."""
        installation = self._installation
        report, _ = verify_when_idle(
            installation.bootstrap,
            installation.database.url,
            self._publisher.published,
            accounts,
            self._report,
        )
        return report

    def run_garant_verify(self) -> None:
        """Let `garant verify` compare topics and ledger with a replay. It must find no difference, unless
        strangers have published poison there. Raises InstallationFailed."""
        self._report("garant verify")
        wait_until_idle(self._installation.bootstrap)
        self._installation.run_garant("verify")

    def close(self) -> None:
        self._publisher.close()

    def _repeat_events(self) -> int:
        """Publish every record with an origin again, as an instance does that has lost its partitions without
        knowing. Return how many there are."""
        dump = read_dump(self._installation.bootstrap, self._installation.database.url)
        records = [one for topic in REPEATED for one in dump.of(topic) if "origin" in one.headers]
        self._publisher.repeat(records)
        return len(records)


@contextmanager
def fault_run(
    folder: Path, seed: int, report: Callable[[str], None], disk: SmallDisk | None = None, *, is_long: bool
) -> Iterator[FaultRun]:
    """A run on a new installation with its data in `folder`. In the long form, each fault is injected again
    and again until everything has been published."""
    report("starting a broker, PostgreSQL, the SLA service and billing")
    installation = LocalInstallation(folder, disk, is_long=is_long)
    try:
        installation.start()
        run = FaultRun(installation, seed, report, is_long)
        try:
            yield run
        finally:
            run.close()
    finally:
        installation.close()
