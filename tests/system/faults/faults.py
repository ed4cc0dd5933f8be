"""The faults. Each breaks an installation by ordinary means while events are published.

In the long form it does so again and again until all are published, in the short form a few times. It leaves
nothing broken but processes that have ended, and returns how often it has broken something.
"""

from __future__ import annotations

import signal
import time
from collections.abc import Callable
from random import Random
from typing import NamedTuple

from tests.kit.effort import tries
from tests.kit.failpoints import POINTS
from tests.system.faults.installation import InstallationFailed
from tests.system.faults.local_installation import BILLING, SESSION_S, SLA, Instance, LocalInstallation
from tests.system.faults.publisher import EventStream
from tests.system.faults.saved_state import WAYS, compact_state, damage_state

DIES_WITHIN_S = 120.0
DAY_S = 86_400
FAILPOINTS = [name for name in POINTS if name.startswith(("sla.", "append.", "billing.", "outbox."))]
"""Those of the SLA service and billing. The tests of the other services reach theirs."""

Inject = Callable[[LocalInstallation, Random, EventStream], int]


class Fault(NamedTuple):
    """A kind of fault. `long` is how many stories are published meanwhile by `make faults`, `short` by
    `make test-scenarios`; None where it is no part of it."""

    name: str
    description: str
    inject: Inject
    long: int | None
    short: int | None


def _repeat(
    installation: LocalInstallation,
    rng: Random,
    stream: EventStream,
    inject_once: Callable[[int], None],
    at_least: int = 1,
) -> int:
    """Inject again and again. What has ended is started at once, and two times out of three all instances are
    ready before the next time: otherwise there would be no progress."""
    times = 0
    while times < at_least or stream.needs_more_faults():
        inject_once(times)
        times += 1
        installation.restart_ended()
        if rng.random() < 2 / 3:
            installation.wait_until_ready()
    return times


def _inject_nothing(installation: LocalInstallation, rng: Random, stream: EventStream) -> int:
    while stream.is_running():
        time.sleep(0.1)
    return 0


def _kill_instances(installation: LocalInstallation, rng: Random, stream: EventStream) -> int:
    def kill_one(_: int) -> None:
        time.sleep(rng.uniform(0.2, 3))
        rng.choice(list(installation.instances.values())).kill()

    return _repeat(installation, rng, stream, kill_one, 3)


def _pause_instances(installation: LocalInstallation, rng: Random, stream: EventStream) -> int:
    """An instance goes on when others have its work."""

    def pause_one(turn: int) -> None:
        time.sleep(rng.uniform(0.2, 1.5))
        instance = installation.instances[SLA[turn % len(SLA)]]
        instance.pause()
        time.sleep(SESSION_S + rng.uniform(1, 4))
        instance.resume()

    return _repeat(installation, rng, stream, pause_one)


def _stop_instances(installation: LocalInstallation, rng: Random, stream: EventStream) -> int:
    def stop_one(_: int) -> None:
        time.sleep(rng.uniform(0.5, 2))
        instance = rng.choice(list(installation.instances.values()))
        if instance.is_running():
            instance.stop()

    return _repeat(installation, rng, stream, stop_one, 2)


def _kill_broker(installation: LocalInstallation, rng: Random, stream: EventStream) -> int:
    def kill_once(_: int) -> None:
        time.sleep(rng.uniform(1, 4))
        installation.kill_broker()
        installation.start_broker()

    return _repeat(installation, rng, stream, kill_once)


def _keep_broker_away(installation: LocalInstallation, rng: Random, stream: EventStream) -> int:
    time.sleep(rng.uniform(1, 3))
    installation.kill_broker()
    end = time.monotonic() + 180
    while time.monotonic() < end:
        installation.restart_ended()
        time.sleep(0.5)
    installation.start_broker()
    return 1


def _cut_network(installation: LocalInstallation, rng: Random, stream: EventStream) -> int:
    def cut_once(_: int) -> None:
        time.sleep(rng.uniform(0.2, 3))
        installation.proxy.cut()
        time.sleep(SESSION_S + rng.uniform(1, 4))
        installation.proxy.mend()

    return _repeat(installation, rng, stream, cut_once)


def _slow_network(installation: LocalInstallation, rng: Random, stream: EventStream) -> int:
    def slow_once(_: int) -> None:
        installation.proxy.delay(rng.uniform(0.1, 2))
        time.sleep(rng.uniform(3, 6))
        installation.proxy.delay(0)

    return _repeat(installation, rng, stream, slow_once)


def _damage_fetches(installation: LocalInstallation, rng: Random, stream: EventStream) -> int:
    """The client cannot decode one partition of a fetch, and has perhaps read others before it."""

    def damage_once(_: int) -> None:
        installation.wait_until_ready()
        installation.proxy.delay(0.5)  # so that a fetch has records of several partitions
        time.sleep(rng.uniform(1, 2))
        installation.proxy.will_damage = True
        deadline = time.monotonic() + DIES_WITHIN_S
        while installation.proxy.will_damage:
            if time.monotonic() > deadline:
                raise InstallationFailed(f"{SLA[-1]} has fetched no record to damage")
            stream.keep_running()
            time.sleep(0.1)
        installation.proxy.delay(0)
        time.sleep(1)

    return _repeat(installation, rng, stream, damage_once)


def _kill_database(installation: LocalInstallation, rng: Random, stream: EventStream) -> int:
    def kill_once(_: int) -> None:
        time.sleep(rng.uniform(1, 3))
        installation.database.kill()
        time.sleep(rng.uniform(0, 3))
        installation.database.start()

    return _repeat(installation, rng, stream, kill_once)


def _fill_disk(installation: LocalInstallation, rng: Random, stream: EventStream) -> int:
    """The broker stops when its disk is full, and is started again once there is room."""
    disk = installation.disk
    assert disk is not None

    def fill_once(_: int) -> None:
        time.sleep(rng.uniform(1, 3))
        disk.fill()
        installation.wait_for_end_of_broker(60)
        disk.make_room()
        installation.start_broker()

    return _repeat(installation, rng, stream, fill_once)


def _change_clock(installation: LocalInstallation, rng: Random, stream: EventStream) -> int:
    def change_once(turn: int) -> None:
        time.sleep(rng.uniform(0.5, 2))
        installation.set_clock((-1 if turn % 2 else 1) * rng.uniform(1, 6) * 3_600)

    times = _repeat(installation, rng, stream, change_once, 2)
    installation.set_clock(0)
    return times


def _damage_state(installation: LocalInstallation, rng: Random, stream: EventStream) -> int:
    """Snapshots are damaged while no instance of the SLA service runs."""

    def damage_once(turn: int) -> None:
        time.sleep(rng.uniform(1, 2))
        for name in SLA:
            installation.instances[name].kill()
        damage_state(installation.bootstrap, rng, WAYS[turn % len(WAYS)])
        installation.wait_until_ready()

    count = _repeat(installation, rng, stream, damage_once, 2)
    # Checkpoints share a topic with the snapshots, and `garant verify` rightly reports a damaged one.
    installation.run_garant("journal", "rewrite-checkpoints")
    return count


def _compact_state(installation: LocalInstallation, rng: Random, stream: EventStream) -> int:
    compact_state(installation.bootstrap, eagerly=True)
    try:
        return _kill_instances(installation, rng, stream)
    finally:
        compact_state(installation.bootstrap, eagerly=False)


def _die_at_failpoints(installation: LocalInstallation, rng: Random, stream: EventStream) -> int:
    with installation.only(SLA[0], BILLING[0]):
        for failpoint in FAILPOINTS:
            _die_at(installation, stream, failpoint)
        _disarm(installation)
    return len(FAILPOINTS)


def _die_at_pairs(installation: LocalInstallation, rng: Random, stream: EventStream) -> int:
    """After a death at one failpoint, the process that is started next dies at another one."""
    pairs = 30 if stream.is_long else tries(3)
    with installation.only(SLA[0], BILLING[0]):
        for _ in range(pairs):
            for failpoint in rng.sample(FAILPOINTS, 2):
                _die_at(installation, stream, failpoint)
        _disarm(installation)
    return 2 * pairs


def _die_at(installation: LocalInstallation, stream: EventStream, failpoint: str) -> None:
    """Restart the instance that has the failpoint, and publish what leads to it until it dies there."""
    instance = _instance_with(installation, failpoint)
    instance.kill()
    instance.start(failpoint)
    assert instance.process is not None
    deadline, publish_at = time.monotonic() + DIES_WITHIN_S, 0.0
    while instance.process.poll() is None:
        if time.monotonic() > deadline:
            raise InstallationFailed(f"{instance.name} did not reach {failpoint}; see {instance.log}")
        for other in installation.instances.values():
            if other is not instance and not other.is_running():
                other.start()
        if time.monotonic() >= publish_at:
            _lead_to(installation, stream, failpoint)
            publish_at = time.monotonic() + 5
        time.sleep(0.05)
    if instance.process.poll() != -signal.SIGKILL:
        raise InstallationFailed(f"{instance.name} ended before {failpoint}; see {instance.log}")


def _instance_with(installation: LocalInstallation, failpoint: str) -> Instance:
    name = SLA[0] if failpoint.startswith(("sla.", "append.")) else BILLING[0]
    return installation.instances[name]


def _lead_to(installation: LocalInstallation, stream: EventStream, failpoint: str) -> None:
    if failpoint == "sla.journal.clock-advanced":
        # A month ends without any event: an entry in the journal would close it before time alone does.
        # Not while the instance starts: kafka-python-ng times its handshake by the wall clock, and gives up.
        if _instance_with(installation, failpoint).is_ready():
            installation.advance_clock(31 * DAY_S)
        return
    stream.keep_running(probed=failpoint.startswith("sla.uptime."))
    if failpoint == "sla.journal.dead-lettered":
        stream.publish_unreadable()


def _disarm(installation: LocalInstallation) -> None:
    """Restart the instances that still have a failpoint."""
    for instance in installation.instances.values():
        if instance.failpoint:
            instance.kill()
    installation.wait_until_ready()


FAULTS = (
    Fault("nothing", "no fault, to compare with", _inject_nothing, 8, None),
    Fault("kill", "kill -9 of an instance", _kill_instances, 40, 4),
    Fault("pause", "an instance stands still for longer than its session", _pause_instances, 30, 2),
    Fault("rebalance", "an instance leaves and comes back", _stop_instances, 30, None),
    Fault("broker-kill", "kill -9 of the broker", _kill_broker, 30, 2),
    Fault("broker-gone", "no broker for three minutes", _keep_broker_away, 12, None),
    Fault("network-cut", "no network for longer than the session", _cut_network, 30, 2),
    Fault("network-slow", "up to two seconds more each way", _slow_network, 20, None),
    Fault("fetch-damaged", "a record is damaged on its way to an instance", _damage_fetches, 20, 2),
    Fault("librdkafka", "its codecs, transactions and partitions, and kills", _kill_instances, 20, 2),
    Fault("database-kill", "kill -9 of PostgreSQL", _kill_database, 30, 2),
    Fault("disk-full", "the broker's disk is full", _fill_disk, 20, None),
    Fault("clock", "clocks change by hours", _change_clock, 20, 2),
    Fault("state", "snapshots truncated, altered, deleted, emptied", _damage_state, 20, 2),
    Fault("compaction", "snapshots compacted all the time, and kills", _compact_state, 20, None),
    Fault("failpoints", "death at each failpoint", _die_at_failpoints, 0, 0),
    Fault("failpoint-pairs", "death at one failpoint, then at another", _die_at_pairs, 0, 0),
    Fault("repeats", "every record with an origin published again", _inject_nothing, 4, 1),
    Fault("poison", "unreadable and unknown records in every topic", _inject_nothing, 8, 1),
)
