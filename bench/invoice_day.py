"""Measures billing's memory on a day on which every subscription gets an invoice.

`garant run billing` and `garant run support` run as processes, with the image's MALLOC_ARENA_MAX. The seller
has a QR-IBAN and VAT; customers have four languages, and each has a credit to deduct, every third two.
Billing issues the invoices, writes their PDFs and has support email them to an SMTP server in this process.
Staff look at the drafts as the day begins. After it, 40 PDFs are downloaded at once, and all invoices listed.

Memory is the resident set (RSS) of billing and of any process below it, added up. The peak adds up the
kernel's high-water marks (VmHWM), so none falls between two samples. That is more than a container's limit
would kill for: it has all pages of programs and libraries, which the kernel can drop. It lacks the kernel's
own memory, such as socket buffers.
"""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import date
from email import message_from_bytes
from pathlib import Path
from typing import Any, NamedTuple

import facturx
import httpx2 as httpx
import psutil
from aiosmtpd.controller import Controller
from msgspec import structs
from rich.console import Console
from sqlalchemy import Engine, func, select

from bench.row import Row
from bench.workload import GARANT
from cli.local.ports import HOST, free_port
from garant.events.codec import encode
from garant.time import HOUR
from services.billing.credits.holds.store import store_closed_months
from services.billing.credits.ledger import ReceivedCredit, book_credits
from services.billing.credits.limits import CreditLimits
from services.billing.imports.store import import_rows
from services.billing.tables import BILLING_DATABASE, invoice_lines
from shared.calendar import add_months, local_date, month_of
from shared.database import migrate, open_engine, read_transaction, wall_clock, write_transaction
from shared.database.long_lists import MAX_IN_QUERY
from shared.kafka.topic_admin import ensure_topics
from shared.requests.billing.imports import ImportRow
from shared.settings import KafkaSettings
from tests.kit.broker import running_broker
from tests.kit.chosen_terms import keep_terms_in_billing
from tests.kit.databases import empty_url
from tests.services.billing.kit.basics import credit, month_closed
from tests.services.billing.kit.invoice_kinds import SELLER

_ZONE = "Europe/Zurich"
_LANGUAGES = ("de", "fr", "it", "en")
_TOKEN = "token-of-the-benchmark"  # noqa: S105
_DOWNLOADS = 40
_STALLED_S = 600
_CALCULATIONS = {
    "uptime": {"rule": "started-day", "uptime_percent": "99.213", "target_percent": "99.5", "days": [0]},
    "outage": {"rule": "started-day", "down_ms": 30 * HOUR, "days": [0, 0]},
}


class _Sample(NamedTuple):
    emails: int
    resident_mib: float
    live_ms: float


class _Sink:
    """An SMTP handler that keeps the number of each recipient's invoice, and the PDF of every hundredth."""

    def __init__(self) -> None:
        self.received: list[tuple[str, str]] = []
        self.pdfs: dict[str, bytes] = {}

    async def handle_DATA(self, _server: Any, _session: Any, envelope: Any) -> str:  # noqa: N802
        parts = message_from_bytes(envelope.content).walk()
        (file,) = (one for one in parts if one.get_content_type() == "application/pdf")
        number, pdf = str(file.get_filename()).removesuffix(".pdf")[-11:], file.get_payload(decode=True)
        assert isinstance(pdf, bytes)
        assert pdf.rstrip().endswith(b"%%EOF")
        if len(self.received) % 100 == 0:
            self.pdfs[number] = pdf
        self.received.append((envelope.rcpt_tos[0], number))
        return "250 OK"


def measure(settings: KafkaSettings, invoices: int = 10_000, database: str = "postgresql") -> dict[str, Any]:
    """Runs the day with so many `invoices`, on "postgresql" or "sqlite"."""
    with tempfile.TemporaryDirectory() as home, empty_url(database, Path(home)) as url:
        engine = open_engine(url, BILLING_DATABASE)
        try:
            migrate(engine, BILLING_DATABASE)
            keep_terms_in_billing(url)
            _subscribe(engine, invoices)
            line = _run_day(settings, url, Path(home), invoices)
            deducted = select(func.count()).where(invoice_lines.c.credit.is_not(None))
            with read_transaction(engine) as connection:
                assert connection.scalar(deducted) == invoices + len(range(0, invoices, 3))
        finally:
            engine.dispose()
    return {"part": "invoice-day", "invoices": invoices, "database": database, **line}


def rows(line: dict[str, Any]) -> list[Row]:
    """Returns the rows of the benchmarks' page for a line of this module."""
    if line["part"] != "invoice-day":
        return []
    measured = (
        f"{line['peak_with_downloads_mib']:.0f} MiB of memory at most, "
        f"and {line['cpu_ms_an_invoice']:.0f} ms of processor time for each invoice"
    )
    return [Row(f"Billing on a day with {line['invoices']:,} invoices", measured)]


def _subscribe(engine: Engine, count: int) -> None:
    """Monthly subscriptions whose last month is closed, with its credits, and whose next term has begun."""
    today = local_date(wall_clock(), _ZONE)
    last = add_months(month_of(today), -1)
    for start in range(0, count, MAX_IN_QUERY):
        some = range(start, min(start + MAX_IN_QUERY, count))
        with write_transaction(engine) as connection:
            import_rows(connection, [_subscription(n, last) for n in some], today, wall_clock)
        for cause, chosen in (("uptime", some), ("outage", [n for n in some if n % 3 == 0])):
            credits = [_credit(n, cause, last) for n in chosen]
            book_credits(engine, credits, wall_clock, CreditLimits(None, None, _ZONE))
        closed = [structs.replace(month_closed(f"{last:%Y-%m}", f"S-{n}"), account=f"A-{n}") for n in some]
        store_closed_months(engine, closed, "sla.credits/0", -1)


def _subscription(n: int, starts_on: date) -> ImportRow:
    address = {"street": "Rue du Lac", "building_number": str(1 + n % 200), "postal_code": "1204"}
    row = {
        "subscription": f"S-{n}",
        "account": f"A-{n}",
        "price": f"{100 + n % 900}.{n % 97:02}",
        "currency": "CHF",
        "term": "month",
        "starts_on": str(starts_on),
        "invoice_from": str(add_months(starts_on, 1)),
        "deployment": "cloud",
        "targets": ["app"],
        "language": _LANGUAGES[n % len(_LANGUAGES)],
        "customer": {"name": f"Muster & Söhne {n} AG", "town": "Genève", "email": f"ap@a-{n}.example"}
        | address,
    }
    return ImportRow.model_validate(row)


def _credit(n: int, cause: str, month: date) -> ReceivedCredit:
    period = f"{month:%Y-%m}" if cause == "uptime" else f"{month:%Y-%m}-10T08:00:00.000Z"
    granted = credit(f"3.{n % 89:02}", period=period, cause=cause, subscription=f"S-{n}", account=f"A-{n}")
    granted = structs.replace(granted, calculation=_CALCULATIONS[cause])
    return ReceivedCredit(granted, encode(granted), "sla.credits/0/0/0")


def _run_day(settings: KafkaSettings, url: str, home: Path, invoices: int) -> dict[str, Any]:
    ensure_topics(settings)
    (home / "seller.yaml").write_text(SELLER)
    sink, smtp_port, support_port = _Sink(), free_port(), free_port()
    environment = {
        **os.environ,
        "MALLOC_ARENA_MAX": "2",
        "GARANT_HOME": str(home),
        "GARANT_KAFKA_BOOTSTRAP": settings.bootstrap,
        "GARANT_KAFKA_PREFIX": settings.prefix,
        "GARANT_BILLING_DATABASE_URL": url,
        "GARANT_BILLING_SELLER_FILE": str(home / "seller.yaml"),
        "GARANT_BILLING_QUIET_MINUTES": "0",  # the credits were booked a moment ago
        "GARANT_BILLING_SUPPORT_URL": f"http://{HOST}:{support_port}",
        "GARANT_SUPPORT_SMTP_HOST": HOST,
        "GARANT_SUPPORT_SMTP_PORT": str(smtp_port),
        **{f"GARANT_{one}_TOKEN": _TOKEN for one in ("BILLING", "BILLING_SUPPORT", "SUPPORT")},
    }
    with contextlib.ExitStack() as running:
        smtp = Controller(sink, hostname=HOST, port=smtp_port, ready_timeout=60)
        smtp.start()
        running.callback(smtp.stop)
        running.enter_context(_service("support", support_port, environment, home))
        billing, api = running.enter_context(_service("billing", free_port(), environment, home))
        began = time.monotonic()
        for path in ("/overview", "/drafts"):
            api.get(path).raise_for_status()
        samples = _sample(billing, api, sink, invoices)
        line = {
            "seconds": round(time.monotonic() - began),
            "cpu_ms_an_invoice": round(sum(billing.cpu_times()[:4]) / invoices * 1_000, 1),
            "peak_mib": max(_read_mib(billing, "VmHWM"), *(one.resident_mib for one in samples)),
            "anonymous_at_end_mib": _read_mib(billing, "RssAnon"),
            "slowest_live_ms": round(max(one.live_ms for one in samples)),
        }
        _download_and_check(api, sink, invoices)
        line["peak_with_downloads_mib"] = _read_mib(billing, "VmHWM")
    return line


@contextlib.contextmanager
def _service(
    name: str, port: int, environment: dict[str, str], home: Path
) -> Iterator[tuple[psutil.Process, httpx.Client]]:
    """`garant run NAME` once it answers, and its API."""
    log, headers = home / f"{name}.log", {"Authorization": f"Bearer {_TOKEN}"}
    command = [GARANT, "run", name, "--port", str(port)]
    with (
        log.open("wb") as output,
        subprocess.Popen(command, env=environment, stdout=output, stderr=output) as process,
        httpx.Client(base_url=f"http://{HOST}:{port}", headers=headers, timeout=120, trust_env=False) as api,
    ):
        try:
            deadline = time.monotonic() + _STALLED_S
            while not _answers(api):
                assert process.poll() is None, log.read_text()[-3_000:]
                assert time.monotonic() < deadline, log.read_text()[-3_000:]
                time.sleep(0.2)
            yield psutil.Process(process.pid), api
        finally:
            process.kill()


def _answers(api: httpx.Client) -> bool:
    try:
        return api.get("/live").is_success
    except httpx.TransportError:
        return False


def _sample(billing: psutil.Process, api: httpx.Client, sink: _Sink, invoices: int) -> list[_Sample]:
    """Until every email has arrived. `/live` must say yes all the way."""
    samples: list[_Sample] = []
    progressed = time.monotonic()
    while not samples or samples[-1].emails < invoices:
        time.sleep(0.25)
        asked = time.monotonic()
        api.get("/live").raise_for_status()
        live_ms = (time.monotonic() - asked) * 1_000
        if samples and len(sink.received) > samples[-1].emails:
            progressed = asked
        assert asked - progressed < _STALLED_S, f"only {len(sink.received)} emails arrived"
        samples.append(_Sample(len(sink.received), _read_mib(billing, "VmRSS"), live_ms))
    return samples


def _read_mib(process: psutil.Process, field: str) -> float:
    """A field of /proc/PID/status, added up for the process and all below it."""
    kib = 0
    for one in (process, *process.children(recursive=True)):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            lines = Path(f"/proc/{one.pid}/status").read_text().splitlines()
            kib += sum(int(line.split()[1]) for line in lines if line.startswith(f"{field}:"))
    return round(kib / 1024, 1)


def _download_and_check(api: httpx.Client, sink: _Sink, invoices: int) -> None:
    """Numbers have no gap, each customer got their own invoice once, and PDFs hold the invoice's total."""
    issued: dict[str, Any] = {}
    while page := api.get("/invoices", params={"after": max(issued, default=""), "limit": 500}).json():
        issued |= {one["number"]: one for one in page}
    assert [int(number[-6:]) for number in issued] == list(range(1, invoices + 1))
    expected = [(f"ap@{one['account'].lower()}.example", number) for number, one in issued.items()]
    assert sorted(sink.received) == sorted(expected)
    numbers = list(issued)[-_DOWNLOADS:]
    with ThreadPoolExecutor(_DOWNLOADS) as pool:
        pdfs = pool.map(lambda number: api.get(f"/invoices/{number}/pdf").raise_for_status().content, numbers)
        downloaded = dict(zip(numbers, pdfs, strict=True))
    for number, pdf in (sink.pdfs | downloaded).items():
        xml = facturx.get_xml_from_pdf(pdf, check_xsd=False)[1].decode()
        assert f"<ram:ID>{number}<" in xml
        assert f"<ram:DuePayableAmount>{issued[number]['total']}<" in xml


if __name__ == "__main__":
    with (
        tempfile.TemporaryDirectory() as folder,
        running_broker(Path(folder) / "kafka", Console(stderr=True)) as bootstrap,
    ):
        kafka = KafkaSettings(bootstrap=bootstrap, prefix=f"bench-{uuid.uuid4().hex[:8]}-")
        print(json.dumps(measure(kafka, *map(int, sys.argv[1:2]), *sys.argv[2:3])))
