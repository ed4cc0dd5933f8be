"""Each use of a library's internals is listed here, with a narrow pin and a digest of the code it relies on.

When a digest differs after an upgrade, read what has changed in that code, run the tests that are named with
it, and enter the new digest.
"""

from __future__ import annotations

import ast
import inspect
import re
import sys
import tomllib
from hashlib import sha256
from pkgutil import resolve_name
from typing import NamedTuple

import pytest

from tests.kit.source_files import PACKAGES, ROOT, Source, read_product

pytestmark = pytest.mark.slow  # `make check` runs these, too


class Use(NamedTuple):
    """The `names` that a file uses, the library's `code` behind them, and the `tests` that run them."""

    names: str
    code: tuple[str, ...]
    digest: str
    tests: str


USES = {
    "cli/archive/fill_holes.py": Use(
        "_txn_manager",
        ("aiokafka:AIOKafkaProducer", "aiokafka.producer.transaction_manager"),
        "1583895e0f4f",
        "tests/cli/archive/test_other_producers.py",
    ),
    "services/probe/checks/web/http2.py": Use(
        "_initialize_content_length", ("h2.stream",), "a52bed21bc71", "tests/services/probe/checks/web"
    ),
    "services/sla/runtime/consumer_group.py": Use(
        "AbstractPartitionAssignor ConsumerProtocolMemberAssignment ConsumerProtocolMemberMetadata "
        "_coordinator _do_heartbeat faststream.kafka.KafkaBroker",
        (
            "aiokafka:AIOKafkaConsumer",
            "aiokafka.consumer.group_coordinator",
            "aiokafka.coordinator.protocol",
            "aiokafka.coordinator.assignors.abstract",
            "faststream.kafka:KafkaBroker.start",
            "faststream._internal.broker:BrokerUsecase.start",
        ),
        "c590b46403e2",
        "tests/services/sla/runtime/test_consumer_group.py",
    ),
    "services/support/mail/imap/imap_folder.py": Use(
        "_imap", ("imapclient:IMAPClient",), "43e9df95646b", "tests/services/support/mail"
    ),
    "services/support/mail/sending/smtp_client.py": Use(
        "_drain_helper",
        ("aiosmtplib.protocol",),
        "3308f2bc09f4",
        "tests/services/support/mail/test_large_emails.py",
    ),
    "services/support/tickets/inbox/smtp_server.py": Use(
        "_reader",
        ("aiosmtpd.smtp:SMTP",),
        "895f1864684b",
        "tests/services/support/tickets/inbox/test_smtp_server.py",
    ),
    "shared/kafka/consumer_stop.py": Use(
        "Fetcher _client _pending_tasks close start stop",
        (
            "aiokafka.consumer.fetcher",
            "aiokafka.consumer.consumer",
            "aiokafka.producer.producer",
            "aiokafka.admin.client",
        ),
        "c38d24b8f4f8",
        "tests/shared/kafka/test_cancellation.py",
    ),
    "shared/kafka/header_names.py": Use(
        "DefaultRecordBatch MemoryRecords _DefaultRecordBatchPy _MemoryRecordsPy _maybe_uncompress "
        "_next_slice fetcher",
        ("aiokafka.consumer.fetcher", "aiokafka.record.memory_records", "aiokafka.record.default_records"),
        "7b41d89cefd2",
        "tests/shared/kafka/test_topic_reader.py",
    ),
    "shared/service/health.py": Use(
        "uvicorn.Server", ("uvicorn.server",), "b7bd7b979a75", "tests/shared/web/test_http_limits.py"
    ),
    "shared/web/limits.py": Use(
        "HttpToolsProtocol",
        ("uvicorn.protocols.http.httptools_impl",),
        "f9c06d615ca5",
        "tests/shared/web/test_http_limits.py",
    ),
    "shared/kafka/publish.py": Use(
        "DefaultRecordBatchBuilder gzip_encode stop",
        ("faststream.kafka.broker.broker", "aiokafka.codec:gzip_encode", "aiokafka.record.default_records"),
        "6c859060c2bf",
        "tests/shared/kafka",
    ),
    "shared/kafka/subscribe.py": Use(
        "get_log_context get_msg",
        ("faststream.kafka.subscriber.usecase",),
        "4a3635d5e1ce",
        "tests/services/billing/test_service.py",
    ),
    "shared/kafka/oauth.py": Use(
        "OAuthAuthenticator _build_oauth_client_request conn",
        ("aiokafka.conn",),
        "bf70018deff7",
        "tests/cli/platform/test_kafka_oauth.py",
    ),
    "shared/kafka/security.py": Use(
        "MetadataRequest create_conn",
        ("aiokafka.conn:create_conn",),
        "673276cbddb4",
        "tests/shared/kafka/test_kafka.py",
    ),
    "shared/kafka/ordered_producer.py": Use(
        "_producer",
        ("faststream.kafka.publisher.producer", "faststream.kafka.publisher.state"),
        "6fcaf5fc6afd",
        "tests/shared/kafka/test_ordered_producer.py",
    ),
    "shared/kafka/blocking_reader.py": Use(
        "Future OffsetRequest _client _fetcher _handle_offset_response _send_offset_request",
        ("kafka:KafkaConsumer", "kafka.consumer.fetcher", "kafka.protocol.offset", "kafka.future"),
        "ec7045f26029",
        "tests/shared/kafka/test_topic_reader.py",
    ),
    "services/sla/runtime/fetching/record_runs.py": Use(
        "DefaultRecordBatch MemoryRecords _MemoryRecordsPy _aborted_producers _consume_aborted_up_to "
        "_contains_abort_marker _next_slice _partition_records _read _records _records_iterator _tp "
        "fetcher",
        ("aiokafka.consumer.fetcher", "aiokafka.record.memory_records", "aiokafka.record.default_records"),
        "7b41d89cefd2",
        "tests/services/sla/runtime/test_record_runs.py",
    ),
    "shared/kafka/idle_fetches.py": Use(
        "FetchRequest _client _conns _fetcher _in_flight _max_wait_ms _notify _wait_consume_future",
        ("aiokafka.consumer.fetcher", "aiokafka.client", "aiokafka.protocol.fetch:FetchRequest"),
        "80256846f562",
        "tests/shared/kafka/test_topic_reader.py",
    ),
    "shared/kafka/topic_reader.py": Use(
        "_client _create_fetch_waiter _fetch_max_wait_ms _records _subscription",
        (
            "aiokafka:AIOKafkaConsumer",
            "aiokafka.consumer.fetcher",
            "aiokafka.consumer.subscription_state",
            "aiokafka.client",
        ),
        "5e1d1eec281d",
        "tests/shared/kafka/test_topic_reader.py",
    ),
}

DOCUMENTED = {"_replace", "_asdict", "_fields", "_make", "_mapping", "_exit"}
"""Public in spite of their underscore: of named tuples, SQLAlchemy's rows, and `os`."""
INNER_MODULES = re.compile(
    r"(aio)?kafka\.(conn|consumer|producer|record|protocol|coordinator|future)\b|uvicorn\.(protocols|lifespan|loops)"
)
NOT_FOR_SUBCLASSES = re.compile(r"uvicorn\.\w+$|faststream\..*Broker|(aio)?kafka\..*(Consumer|Producer)$")


def is_private(name: str) -> bool:
    return name.startswith("_") and not name.endswith("__") and name not in DOCUMENTED


def find_internals(source: Source) -> set[str]:
    """Private names that the file does not define, inner modules, and what it overrides or patches."""

    def is_library(name: str | None) -> bool:
        return name is not None and name.partition(".")[0] not in {*PACKAGES, *sys.stdlib_module_names}

    attributes = list(source.nodes(ast.Attribute))
    assigned = [one for one in attributes if isinstance(one.ctx, ast.Store)]
    own = {one.attr for one in assigned if ast.unparse(one.value) in ("self", "cls")}
    for member in (one for kind in source.nodes(ast.ClassDef) for one in kind.body):
        if isinstance(member, ast.FunctionDef | ast.AsyncFunctionDef):
            own.add(member.name)
        else:
            own |= {one.id for one in ast.walk(member) if isinstance(one, ast.Name)}
    bases = [source.full_name(base) or "" for one in source.nodes(ast.ClassDef) for base in one.bases]
    has_our_base = any(base.startswith(PACKAGES) for base in bases)
    for one in (one for one in attributes if is_private(one.attr)):
        owner = ast.unparse(one.value)
        if owner == "self" and has_our_base:
            own.add(one.attr)
        elif owner == "super()" and any(map(is_library, bases)):
            own.discard(one.attr)
    named = {one.attr for one in attributes} | {
        str(getattr(call.args[1], "value", ""))
        for call in source.nodes(ast.Call)
        if getattr(call.func, "id", "") in ("getattr", "setattr", "hasattr")
    }
    found = set(filter(is_private, named - own)) | set(filter(NOT_FOR_SUBCLASSES.match, bases))
    for _, name in source.imports:
        if is_library(name) and (INNER_MODULES.match(name) or any(map(is_private, name.split(".")))):
            found.add(name.rpartition(".")[2])
    for one in assigned:
        if is_library(source.full_name(one)) or ast.unparse(one.value).startswith("cast("):
            found.add(one.attr)
    return found


def digest_of(code: tuple[str, ...]) -> str:
    return sha256("".join(inspect.getsource(resolve_name(name)) for name in code).encode()).hexdigest()[:12]


def test_every_use_of_internals_is_listed() -> None:
    found = {source.path: names for source in read_product() if (names := find_internals(source))}
    assert found == {path: set(use.names.split()) for path, use in USES.items()}


@pytest.mark.parametrize(
    ("text", "name"),
    [
        ("consumer._fetcher", "_fetcher"),
        ("getattr(consumer, '_fetcher')", "_fetcher"),
        ("from faststream._internal import state", "state"),
        ("from aiokafka.record import util", "util"),
        ("import uvicorn\nclass Ours(uvicorn.Server): pass", "uvicorn.Server"),
        ("import yaml\nyaml.load = ours", "load"),
        ("cast('Any', subscriber).get_msg = ours", "get_msg"),
        ("class A(B):\n def f(self): self._ours = self._theirs", "_theirs"),
    ],
)
def test_a_new_use_is_noticed(text: str, name: str) -> None:
    assert find_internals(Source("new.py", text)) == {name}


@pytest.mark.parametrize("path", USES)
def test_the_code_that_we_rely_on_has_not_changed(path: str) -> None:
    use = USES[path]
    assert (ROOT / use.tests).exists()
    assert digest_of(use.code) == use.digest, f"check {path} against {use.code}, and run {use.tests}"


@pytest.mark.parametrize(
    "package", sorted({re.split("[.:]", one)[0] for use in USES.values() for one in use.code})
)
def test_the_library_is_pinned_to_one_minor_version_at_most(package: str) -> None:
    dependencies = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    (pin,) = (one for one in dependencies if re.match(rf"{package}\b", one))
    major, minor = re.findall(r"[>=]=(\d+)\.(\d+)", pin)[0]
    assert "==" in pin or pin.endswith(f",<{major}.{int(minor) + 1}")
