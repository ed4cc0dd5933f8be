"""What the services in these tests need around them, and how a test waits for them."""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from shared.kafka.topic_admin import ensure_topics
from shared.settings import KafkaSettings
from tests.kit.broker import new_prefix
from tests.kit.waiting import WITHIN_S
from tests.system.faults.garant_processes import GarantProcess, foreign_environment
from tests.system.faults.small_disk import SmallDisk


class Storage(NamedTuple):
    """Where a service keeps its data: in `home` or on `disk`, and its database at `url`, if given."""

    home: Path
    disk: SmallDisk | None = None
    url: str = ""

    @property
    def folder(self) -> Path:
        """GARANT_HOME."""
        return self.home if self.disk is None else self.disk.folder

    def environment(self, service: str) -> dict[str, str]:
        """The settings that tell the service."""
        url = {f"GARANT_{service}_DATABASE_URL": self.url} if self.url else {}
        return {"GARANT_HOME": str(self.folder)} | url


def create_topics(bootstrap: str) -> KafkaSettings:
    """The settings of a new installation on a broker. Its topics exist, and have one partition each."""
    kafka = KafkaSettings(bootstrap=bootstrap, prefix=new_prefix(), target_partitions=1, account_partitions=1)
    ensure_topics(kafka)
    return kafka


def kafka_environment(kafka: KafkaSettings) -> dict[str, str]:
    """An environment in which nothing but `kafka` is set of Garant's settings."""
    return {
        **foreign_environment(),
        "GARANT_KAFKA_BOOTSTRAP": kafka.bootstrap,
        "GARANT_KAFKA_PREFIX": kafka.prefix,
        "GARANT_KAFKA_TARGET_PARTITIONS": str(kafka.target_partitions),
        "GARANT_KAFKA_ACCOUNT_PARTITIONS": str(kafka.account_partitions),
        "GARANT_KAFKA_SESSION_S": str(kafka.session_s),
    }


def wait_until(is_done: Callable[[], object], process: GarantProcess, describe: Callable[[], str]) -> None:
    """Return once `is_done()` is true. Fail with a description where the process ends before, or it takes
    too long."""
    deadline = time.monotonic() + WITHIN_S
    while not is_done():
        assert process.poll() is None, f"it ended with {process.poll()}:\n{describe()}"
        assert time.monotonic() < deadline, f"it did not happen within {WITHIN_S:g} s:\n{describe()}"
        time.sleep(0.1)


def wait_for_death(process: GarantProcess, failpoint: str, describe: Callable[[], str]) -> None:
    """Return once the process was killed at `failpoint`. Fail where it never gets there."""
    try:
        status = process.wait(WITHIN_S)
    except TimeoutError:
        raise AssertionError(f"{failpoint} was not reached:\n{describe()}") from None
    assert status == -9, f"{failpoint} was not reached, it ended with {status}:\n{describe()}"


def log_size(log: Path) -> int:
    """The size of `log` up to its last whole line, in bytes."""
    return log.read_bytes().rfind(b"\n") + 1


def error_messages(log: Path, since: int) -> list[str]:
    """The messages for people in `log` after its first `since` bytes: what is no structured line."""
    lines = log.read_bytes()[since:].decode().splitlines()
    return [line for line in lines if not line.startswith("{")]
