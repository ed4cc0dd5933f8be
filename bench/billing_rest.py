"""Measures what billing uses while nothing happens, with a year of 10,000 subscriptions in its database.

`garant run billing` runs as a process with its default settings, once on SQLite and once on PostgreSQL, both
in the same minute. It is asked for /live, /ready and /metrics as often as the chart does, and a stand-in for
support says that no email has bounced. What counts is the processor time of billing and of all processes of
the database server, from after the first round on. The gauges must agree with a plain reading of the whole
ledger. Then a subscription is changed, and the requests of the console's pages are timed.
"""

from __future__ import annotations

import argparse
import asyncio
import os
import subprocess
import tempfile
import threading
import time
import urllib.request
import uuid
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from datetime import date, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import msgspec
import psutil
from aiokafka import AIOKafkaProducer
from prometheus_client.parser import text_string_to_metric_families
from rich.console import Console
from sqlalchemy import Engine, delete, func, select, text, update
from structlog.testing import capture_logs

from bench.billing_history import ORIGINALS, copy_originals, write_originals
from bench.row import DATABASES, Row
from bench.workload import GARANT
from cli.local.ports import HOST, free_port
from garant.time import DAY
from services.billing.credits.balances import compute_balances
from services.billing.credits.ledger import read_entries
from services.billing.settings import BillingSettings
from services.billing.statements.emails.store import queue_changed_accounts
from services.billing.subscriptions.store import list_subscription_ids
from services.billing.tables import (
    BILLING_DATABASE,
    CREDIT_OUTBOX,
    EVENT_OUTBOX,
    credit_transfers,
    iban_changes,
    invoices,
    ledger_entries,
    statement_checks,
)
from services.billing.transfers.connectors.registry import InvoicedBy
from services.billing.transfers.schedule import CHECK_EVERY_MS
from shared.calendar import local_date
from shared.database import migrate, open_engine, read_transaction, wall_clock, write_transaction
from shared.kafka.topic_admin import ensure_topics
from shared.settings import KafkaSettings
from tests.kit.broker import running_broker
from tests.kit.postgres_server import PostgresServer

PART = "billing-rest"
_ASKED_EVERY_S = {"/live": 10, "/ready": 3, "/metrics": 15}
_ROUND_S = 30
_START_S = 300
_TOKEN = uuid.uuid4().hex
_ACCOUNT, _SUBSCRIPTION = "A-K0000-005", "S-K0000-005"
_TODAY = local_date(wall_clock(), "UTC")
_PAGES = {
    "Today": ("/held?limit=20", "/transfers?only_problems=true", "/drafts?only_final=true", "/overview"),
    "customer": (
        *(f"/{name}?account={_ACCOUNT}" for name in ("subscriptions", "credits", "invoices")),
        f"/subscription-events?account={_ACCOUNT}",
        f"/drafts?account={_ACCOUNT}&through={_TODAY + timedelta(days=366)}",
    ),
    "credits": ("/credits?limit=101",),
    "open credits": ("/credits?limit=101&status=open",),
    "held credits": ("/credits?limit=101&status=held",),
    "invoices": ("/invoices?newest_first=true&limit=101",),
    "drafts": (f"/drafts?limit=26&through={_TODAY + timedelta(days=31)}",),
}


def measure(
    settings: KafkaSettings,
    subscriptions: int = 10_000,
    seconds: int = 60,
    kinds: Sequence[str] = tuple(DATABASES),
    invoiced_by: InvoicedBy = "garant",
) -> list[dict[str, Any]]:
    """A line for each kind of database. `seconds` should be whole rounds of 30 s."""
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        with capture_logs():  # billing would log among the results
            write_originals(folder / "originals.db", BillingSettings(invoiced_by=invoiced_by))
        others = stack.enter_context(_other_services())
        every = [_Billing(stack, settings, kind, folder, subscriptions // ORIGINALS) for kind in kinds]
        for one in every:
            one.start(stack, invoiced_by, others)
        for one in every:
            one.wait_for_first_round()
        _watch(every, 5 if invoiced_by == "garant" else _ROUND_S + 5)  # transfers have a round of their own
        at_rest = _watch(every, seconds)
        for one in every:
            one.check()
        return [
            {
                "part": PART,
                "database": one.kind,
                "invoiced_by": invoiced_by,
                "subscriptions": subscriptions,
                "entries": one.entries,
                "invoices": one.invoices,
                "percent": round(sum(at_rest[place]), 2),
                "of_it_server": round(at_rest[place][1], 2),
                "pages_ms": one.time_pages(),
                "peak_mib": one.peak_mib(),
            }
            for place, one in enumerate(every)
        ]


def rows(line: dict[str, Any]) -> list[Row]:
    """Returns the rows of the benchmarks' page for a line of this module."""
    if line["part"] != PART:
        return []
    page, slowest = max(line["pages_ms"].items(), key=lambda one: one[1])
    measured = (
        f"{line['peak_mib']} MiB of memory and {line['percent']} % of a core; "
        f"the slowest console page ({page}) needs {slowest} ms of processor time"
    )
    return [
        Row(f"Billing on {DATABASES[line['database']]}, with {line['entries']:,} ledger entries", measured)
    ]


def _watch(every: Sequence[_Billing], seconds: int) -> list[tuple[float, float]]:
    """Asks as the chart does, and returns the percent of a core of each billing and of its server."""
    begun, before = time.monotonic(), [one.used_s() for one in every]
    for second in range(seconds):
        for path, every_s in _ASKED_EVERY_S.items():
            for one in every if second % every_s == 0 else ():
                one.ask(path)
        time.sleep(max(begun + second + 1 - time.monotonic(), 0))
    after, percent = [one.used_s() for one in every], 100 / (time.monotonic() - begun)
    return [((b[0] - a[0]) * percent, (b[1] - a[1]) * percent) for a, b in zip(before, after, strict=True)]


class _Billing:
    """A filled database, and after `start` the service on it."""

    process: psutil.Process

    def __init__(self, stack: ExitStack, kafka: KafkaSettings, kind: str, folder: Path, copies: int) -> None:
        self.kind, self._home, self._port = kind, folder / kind, free_port()
        self._kafka = kafka.model_copy(update={"prefix": f"{kafka.prefix}{kind}-"})
        self._url, self._server = f"sqlite:///{self._home}/billing.db", None
        if kind == "postgresql":
            self._url = stack.enter_context(closing(PostgresServer())).url
        with self._database() as engine:
            migrate(engine, BILLING_DATABASE)
            copy_originals(folder / "originals.db", engine, copies)
            ensure_topics(self._kafka)
            asyncio.run(_publish_last_events(self._kafka, engine))
            with read_transaction(engine) as connection:
                self.entries = connection.scalar(select(func.count()).select_from(ledger_entries))
                self.invoices = connection.scalar(select(func.count()).select_from(invoices))
                if kind == "postgresql":
                    self._server = psutil.Process(connection.scalar(text("SELECT pg_backend_pid()"))).parent()

    @contextmanager
    def _database(self) -> Iterator[Engine]:
        engine = open_engine(self._url, BILLING_DATABASE)
        try:
            yield engine
        finally:
            engine.dispose()

    def start(self, stack: ExitStack, invoiced_by: InvoicedBy, others: str) -> None:
        """Starts the service; `others` is the URL of the stand-in for the services that it calls."""
        self._home.mkdir(exist_ok=True)
        with self._database() as engine:
            _send_transfers(engine, invoiced_by, self._home / "credits.csv")
            _finish_first_work(engine)
        settings = {
            "DATABASE_URL": self._url,
            "PORT": str(self._port),
            "INVOICED_BY": invoiced_by,
            "CSV_FILE": str(self._home / "credits.csv"),
            **dict.fromkeys(("TOKEN", "SUPPORT_TOKEN", "STRIPE_KEY"), _TOKEN),
            "WEBHOOK_SECRET": f"whsec_{_TOKEN}",
            **dict.fromkeys(("SUPPORT_URL", "STRIPE_URL", "WEBHOOK_URL"), others),
        }
        environment = {
            **os.environ,
            **{f"GARANT_BILLING_{name}": value for name, value in settings.items()},
            "MALLOC_ARENA_MAX": "2",  # as in the image
            "GARANT_HOME": str(self._home),
            "GARANT_KAFKA_BOOTSTRAP": self._kafka.bootstrap,
            "GARANT_KAFKA_PREFIX": self._kafka.prefix,
        }
        environment.pop("GARANT_KAFKA_SESSION_S", None)  # a short session has more heartbeats
        log = stack.enter_context((self._home / "log").open("w"))
        running = subprocess.Popen([GARANT, "run", "billing"], env=environment, stdout=log, stderr=log)
        stack.callback(running.wait)
        stack.callback(running.terminate)
        self._running, self.process = running, psutil.Process(running.pid)

    def wait_for_first_round(self) -> None:
        deadline = time.monotonic() + _START_S
        while self._running.poll() is None and time.monotonic() < deadline:
            with suppress(OSError):
                if self.ask("/ready") and "garant_billing_credits" in self._read_gauges():
                    return
            time.sleep(0.5)
        raise RuntimeError(f"billing did not start:\n{(self._home / 'log').read_text()[-2_000:]}")

    def ask(self, path: str, body: bytes | None = None) -> bytes:
        headers = {"Authorization": f"Bearer {_TOKEN}", "Content-Type": "application/json"}
        request = urllib.request.Request(f"http://{HOST}:{self._port}{path}", body, headers)
        with urllib.request.urlopen(request, timeout=120) as answer:  # noqa: S310
            return bytes(answer.read())

    def _read_gauges(self) -> dict[str, float]:
        families = text_string_to_metric_families(self.ask("/metrics").decode())
        return {sample.name: sample.value for family in families for sample in family.samples}

    def check(self) -> None:
        """Makes sure that the gauges say what the ledger has, and that billing had nothing to do."""
        expected = dict.fromkeys(("credits", "credits_hundredths", "held", "invoices_issued_total"), 0)
        with self._database() as engine, read_transaction(engine) as connection:
            for balance in compute_balances(read_entries(connection, *list_subscription_ids(connection))):
                expected["credits"] += balance.granted != 0
                expected["credits_hundredths"] += balance.granted
                expected["held"] += balance.held
        gauges = self._read_gauges()
        assert {name: gauges[f"garant_billing_{name}"] for name in expected} == expected, (gauges, expected)
        assert gauges["garant_billing_unsettled"] >= expected["held"] > 0
        assert gauges["garant_billing_transfer_problems"] == 0

    def used_s(self) -> tuple[float, float]:
        """The processor time of billing, and of its database server with the processes that have ended."""
        server = 0.0
        for process in (self._server, *self._server.children()) if self._server else ():
            with suppress(psutil.NoSuchProcess):
                server += sum(process.cpu_times()[:4])
        return sum(self.process.cpu_times()[:4]), server

    def cancel(self, ends_on: date) -> None:
        self.ask(f"/subscriptions/{_SUBSCRIPTION}/cancellation", msgspec.json.encode({"ends_on": ends_on}))

    def time_pages(self) -> dict[str, int]:
        """The processor time (ms) of each page's requests, just after a subscription has ended."""
        self.cancel(_TODAY)
        times = {}
        for page, paths in _PAGES.items():
            before = sum(self.used_s())
            for path in paths:
                self.ask(path)
            times[page] = round((sum(self.used_s()) - before) * 1_000)
        return times

    def peak_mib(self) -> int:
        lines = Path(f"/proc/{self.process.pid}/status").read_text().splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith("VmHWM")) // 1024


async def _publish_last_events(kafka: KafkaSettings, engine: Engine) -> None:
    """Billing starts only where Kafka has the last event that it has published."""
    async with AIOKafkaProducer(bootstrap_servers=kafka.bootstrap) as producer:
        for outbox in (EVENT_OUTBOX, CREDIT_OUTBOX):
            c = outbox.outbox_table.c
            with write_transaction(engine) as connection:
                is_last = c.sequence == connection.scalar(select(func.max(c.sequence)))
                connection.execute(update(outbox.outbox_table).where(is_last).values(sent_at=None))
                (event,) = outbox.read_unsent(connection)
                headers = [(name, value.encode()) for name, value in event.headers.items()]
                await producer.send_and_wait(
                    kafka.topic(outbox.topic), event.value, event.key, headers=headers
                )
                outbox.mark_sent(connection, [event.sequence], wall_clock)


def _send_transfers(engine: Engine, invoiced_by: InvoicedBy, sheet: Path) -> None:
    """Lets the other system have the open credits. A file and a webhook have their turns spread over a
    quarter of an hour; Stripe is not asked about a credit before its invoice is due."""
    c, now = credit_transfers.c, wall_clock()
    is_open = c.next_attempt_at.is_not(None)
    wait = c.number * 7_919 % CHECK_EVERY_MS + (DAY if invoiced_by == "stripe" else 0)
    values = {"written": c.amount, "system": invoiced_by, "checked_at": now, "next_attempt_at": now + wait}
    with write_transaction(engine) as connection:
        connection.execute(update(credit_transfers).where(is_open).values(values))
        lines = [
            f"{one.reference};{one.account};{one.subscription};;;{one.amount / 100:.2f};CHF;;\n"
            for one in connection.execute(select(credit_transfers).where(is_open))
        ]
    head = "reference;account;subscription;text;service_date;amount;currency;kind;document\n"
    sheet.write_text(head + "".join(lines))


def _finish_first_work(engine: Engine) -> None:
    """Marks as done what billing does only once: after an upgrade it checks every account's statements, which
    takes minutes, and it tells staff of the seller's first IBAN."""
    queue_changed_accounts(engine, wall_clock())
    with write_transaction(engine) as connection:
        connection.execute(delete(statement_checks))
        connection.execute(update(iban_changes).values(email_due=False, chat_due=False))


class _NothingNew(BaseHTTPRequestHandler):
    """Support, which has no bounced email, and accepts the names that billing sends."""

    def do_GET(self) -> None:
        self._answer(b"[]")

    def do_PUT(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self._answer(b"null")

    def _answer(self, body: bytes) -> None:
        self.send_response_only(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@contextmanager
def _other_services() -> Iterator[str]:
    with ThreadingHTTPServer((HOST, 0), _NothingNew) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://{HOST}:{server.server_port}"
        finally:
            server.shutdown()


def main() -> None:
    """Prints the lines."""
    arguments = argparse.ArgumentParser(prog="python -m bench.billing_rest", description=__doc__)
    arguments.add_argument("--subscriptions", type=int, default=10_000)
    arguments.add_argument("--seconds", type=int, default=60)
    arguments.add_argument("--kinds", nargs="+", choices=DATABASES, default=list(DATABASES))
    arguments.add_argument(
        "--invoiced-by", choices=("garant", "api", "csv", "webhook", "stripe"), default="garant"
    )
    chosen = vars(arguments.parse_args())
    with (
        tempfile.TemporaryDirectory() as home,
        running_broker(Path(home) / "kafka", Console(stderr=True)) as bootstrap,
    ):
        settings = KafkaSettings(bootstrap=bootstrap, prefix=f"bench-{uuid.uuid4().hex[:8]}-")
        for line in measure(settings, **chosen):
            print(msgspec.json.encode(line).decode())


if __name__ == "__main__":
    main()
