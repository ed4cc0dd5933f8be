"""Runs an Apache Kafka with one node on this machine, as a Java process."""

from __future__ import annotations

import subprocess
import tempfile
import time
import uuid
from base64 import urlsafe_b64encode
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from rich.console import Console

from cli.local.child_process import ends_with_starter, stop_process
from cli.local.jars import fetch_jars
from cli.local.java import java_command, record_start
from cli.local.ports import HOST, accepts, free_port
from garant.errors import OperatorError
from shared.kafka.blocking_reader import BrokerUnreachable
from shared.kafka.wait import wait_for_broker
from shared.runtime.checkout import DEPLOY_FILES
from shared.security.private_files import make_private_folder, write_atomically
from shared.service.health import check_port
from shared.settings import KafkaSettings

DEPLOY = DEPLOY_FILES / "kafka"
STOP_S = 30.0
_START_S = 60.0
_IDENTITY = "meta.properties"
_BOOTSTRAP = "bootstrap.checkpoint"
"""The file with a new cluster's initial features. Kafka reads it at every start but uses it only at the
first, so recreating it does no harm to a cluster that has records."""
SMALL_AT_REST = (
    *("-Xms40m", "-XX:NewSize=8m", "-XX:NewRatio=5", "-XX:MinHeapFreeRatio=15", "-XX:MaxHeapFreeRatio=30"),
    *("-XX:-ShrinkHeapInSteps", "-XX:MarkSweepDeadRatio=0", "-XX:TrimNativeHeapInterval=60000"),
    *("-XX:+UnlockDiagnosticVMOptions", "-XX:ArchiveRelocationMode=0"),
)
"""JVM options for a broker that runs for months: the heap grows and shrinks with its content, and the classes
in the AOT cache are used in place instead of being copied."""
WRITE_THROUGH = {"log.flush.interval.messages": "1"}
"""Broker properties that flush every record to disk, for production. Without replicas, a power cut could
otherwise lose events that the databases have already booked."""
FEW_CLIENTS = {
    **dict.fromkeys(("num.network.threads", "group.coordinator.threads"), "1"),
    **dict.fromkeys(("offsets.topic.num.partitions", "transaction.state.log.num.partitions"), "1"),
    **dict.fromkeys(("num.io.threads", "background.threads"), "2"),
    **{"broker.heartbeat.interval.ms": "2000", "broker.session.timeout.ms": "6000"},
    **{"metric.reporters": "", "metrics.jmx.exclude": ".*"},
}
"""Broker properties that save resources for a single installation. Existing topics keep their partitions."""


class BrokerFailed(OperatorError):
    """Kafka could not be started; the message says what to do."""


class LocalKafka:
    """A broker that this process has started."""

    def __init__(self, process: subprocess.Popen[bytes], port: int) -> None:
        self.process = process
        self.bootstrap = f"{HOST}:{port}"

    def alive(self) -> bool:
        return self.process.poll() is None

    def stop(self) -> None:
        stop_process(self.process, STOP_S)


def fetch_kafka(console: Console, *, record: bool = True) -> list[Path]:
    """Returns Kafka's jars, downloading them if needed. With `record`, also creates Java's AOT cache once,
    for quicker starts. Raises JarsUnavailable."""
    jars = fetch_jars(DEPLOY / "jars.lock", console)

    def run_once(option: str) -> None:
        console.print("preparing quick starts of Kafka (once)")
        with tempfile.TemporaryDirectory() as folder:
            kafka = start_local_kafka(Path(folder), free_port(), jars, options=[option])
            stop_process(kafka.process, 4 * STOP_S)

    if record:
        record_start(jars, run_once)
    return jars


def start_local_kafka(
    data: Path,
    port: int,
    jars: Sequence[Path],
    properties: Mapping[str, str] | None = None,
    options: Sequence[str] = (),
) -> LocalKafka:
    """Starts a broker on loopback `port`, with its records in `data`, and returns once it answers. See
    `kafka_command`. Raises BrokerFailed and PortTaken."""
    command, log = kafka_command(data, port, jars, properties, options), data / "broker.log"
    with log.open("ab") as output:
        process = subprocess.Popen(
            command,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            start_new_session=True,  # Ctrl-C only reaches the starter, which stops its clients first
            preexec_fn=ends_with_starter(),
        )
    kafka = LocalKafka(process, port)
    try:
        _wait_until_it_answers(kafka, port, log)
    except BaseException:
        kafka.stop()
        raise
    return kafka


def kafka_command(
    data: Path,
    port: int,
    jars: Sequence[Path],
    properties: Mapping[str, str] | None = None,
    options: Sequence[str] = (),
) -> list[str]:
    """Prepares the folder `data`, and returns the command that runs a broker with it on loopback `port`.
    `properties` are added to those in deploy/kafka/broker.properties, and `options` are for Java. Raises
    BrokerFailed and PortTaken."""
    check_port(HOST, port, "GARANT_BROKER_PORT")
    make_private_folder(data)
    data = data.resolve()
    controller, file = free_port(), data / "broker.properties"
    lines = broker_properties() | {
        "listeners": f"PLAINTEXT://{HOST}:{port},CONTROLLER://{HOST}:{controller}",
        "advertised.listeners": f"PLAINTEXT://{HOST}:{port}",
        "controller.quorum.voters": f"1@{HOST}:{controller}",
        "log.dirs": str(data / "log"),
        **(properties or {}),
    }
    return broker_command(lines, file, jars, DEPLOY, options)


def broker_command(
    properties: Mapping[str, str],
    file: Path,
    jars: Sequence[Path],
    deploy: Path = DEPLOY,
    options: Sequence[str] = (),
) -> list[str]:
    """Writes the broker's `properties` to `file`, formats its storage if it is new, and returns the command
    that runs it. `deploy` has log4j2.yaml. Raises BrokerFailed."""
    file.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))
    logging = f"-Dlog4j2.configurationFile={deploy / 'log4j2.yaml'}"
    _complete_storage(Path(properties["log.dirs"]), file, java_command(jars, logging))
    return [*java_command(jars, "-Xmx256m", logging, *options), "kafka.Kafka", str(file)]


def _complete_storage(storage: Path, config: Path, java: Sequence[str]) -> None:
    """Creates the files that Kafka needs in its storage folder, if they are missing or a power cut has left
    them blank. Raises BrokerFailed.

    Kafka's format tool does not fsync. So the tool formats a temporary folder, and the files are copied
    safely from there. This also keeps the tool away from a folder with records.
    """
    missing = [name for name in (_BOOTSTRAP, _IDENTITY) if _is_blank(storage / name)]
    if not missing:
        return
    if _IDENTITY in missing and any(segment.stat().st_size for segment in storage.glob("*/*.log")):
        raise BrokerFailed(
            f"{storage} has records, but its {_IDENTITY} is missing or empty. Put that file back from a copy "
            "of this folder, or restore a backup: see docs/operations/recover.md."
        )
    with tempfile.TemporaryDirectory(dir=config.parent) as folder:
        formatted, its_config = Path(folder, "log"), Path(folder, config.name)
        # the last value of a property wins
        its_config.write_text(f"{config.read_text()}log.dirs={formatted}\n")
        cluster = urlsafe_b64encode(uuid.uuid4().bytes).decode().rstrip("=")
        # One word with `=`, because an id that begins with a dash would be read as an option.
        tool = ["kafka.tools.StorageTool", "format", f"--cluster-id={cluster}", f"--config={its_config}"]
        done = subprocess.run([*java, *tool], capture_output=True, text=True)
        if done.returncode != 0:
            raise BrokerFailed(f"Kafka could not prepare {config.parent}: {done.stdout}{done.stderr}".strip())
        for name in missing:
            write_atomically(storage / name, (formatted / name).read_bytes())


def _is_blank(file: Path) -> bool:
    """Whether the file is missing or empty, or has only the zeros that some file systems leave in a crash."""
    return not (file.exists() and any(file.read_bytes()))


def broker_properties(folder: Path = DEPLOY) -> dict[str, str]:
    """Returns the properties in deploy/kafka/broker.properties. Raises BrokerFailed if there is no such
    file."""
    try:
        text = (folder / "broker.properties").read_text()
    except OSError as error:
        raise BrokerFailed(
            f"{folder} cannot be read ({error.strerror}). Install Garant again, or set "
            "GARANT_KAFKA_BOOTSTRAP to a Kafka that you have."
        ) from error
    lines = (line.strip().partition("=") for line in text.splitlines())
    return {name: value for name, _, value in lines if name and not name.startswith("#")}


def _wait_until_it_answers(kafka: LocalKafka, port: int, log: Path) -> None:
    deadline = time.monotonic() + _START_S
    settings = KafkaSettings(bootstrap=kafka.bootstrap, wait_s=0)
    while time.monotonic() < deadline and kafka.alive():
        if accepts(port):  # before that, Kafka's client would retry slowly and log errors
            with suppress(BrokerUnreachable):
                return wait_for_broker(settings)
        time.sleep(0.05)
    problem = "did not answer" if kafka.alive() else "ended"
    lines = log.read_text("utf-8", "replace").splitlines()[-12:]
    raise BrokerFailed("\n".join([f"Kafka {problem} while it was starting. The end of {log}:", *lines]))
