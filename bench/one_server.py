"""Memory and processor time of a whole installation at rest, Kafka included. Linux only."""

from __future__ import annotations

import os
import re
import subprocess
import tempfile
import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import NamedTuple
from unittest.mock import patch

import httpx2 as httpx
import psutil
from click.testing import CliRunner

from bench.row import Row
from bench.throughput import Line
from cli.local.child_process import stop_process
from cli.local.empty.installation import own_file
from cli.local.ports import HOST, accepts, free_port
from cli.local.run_state import Run, read_run
from cli.main import app
from services.support.mail.reading.parse_email import parse_email
from tests.cli.kit.vendors import mailbox_settings, vendors_server
from tests.kit.garant_up import GARANT, STAFF, Garant, empty_environment, running
from tests.kit.mail.relay import Relay
from tests.kit.mail.servers import mail_server
from tests.kit.waiting import eventually
from tests.services.console.kit.console import OWN
from tests.services.console.kit.crawler import signed_in_client

_SETTLE_S, _REST_S, _SAMPLES = 150, 120, 12


def measure(size: int) -> Line:
    """Measures an installation with `size` targets and as many customers. The portal and the public status
    page run as on a server, outside `garant up`."""
    with installation(size) as roots:
        time.sleep(_SETTLE_S)
        return {"part": "one-server", "size": size, **watch(roots, _REST_S)}


class Server(NamedTuple):
    """A running installation. All of its processes descend from `roots`, and its emails go to `relay`."""

    garant: Garant
    env: dict[str, str]
    folder: Path
    relay: Relay
    run: Run
    roots: list[psutil.Process]


@contextmanager
def installation(size: int) -> Iterator[list[psutil.Process]]:
    """An installation that has been set up and used. Yields the processes from which all others descend."""
    # All targets are probed at the same instant, and would count as down if the server refused them.
    accepting_all = patch("http.server.ThreadingHTTPServer.request_queue_size", size)
    with accepting_all, vendors_server() as shop, empty_server() as server:
        for number in range(size):  # in this process: hundreds of commands would take minutes to start
            command = ["target", "add", f"Shop{number}", f"{shop}/health"]
            added = CliRunner().invoke(app, command, env=server.env)
            assert added.exit_code == 0, added.output
        move_in(server, size)
        eventually(lambda: len(server.relay.accepted) >= size, 60 + size)  # the first invoices
        _open_screens(server.env, server.relay)
        yield server.roots
        assert len(re.findall(r"\bup\b", server.garant("target", "list"))) >= size, "targets were not probed"


@contextmanager
def empty_server(groups: Sequence[str] = ()) -> Iterator[Server]:
    """Runs an installation without targets or customers. `groups` are added to its status page."""
    ours = {name: value for name, value in os.environ.items() if not name.startswith("GARANT_KAFKA_")}
    with ExitStack() as stack:
        stack.enter_context(patch.dict(os.environ, ours, clear=True))
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        (folder / "mail").mkdir()
        mail, relay = mail_server(folder / "mail"), Relay()
        stack.callback(mail.remove)
        stack.callback(relay.stop)
        mail.start()
        relay.start()
        env = empty_environment(folder / "home") | mailbox_settings(mail, relay)
        env = {name: value for name, value in env.items() if not name.endswith("_PARTITIONS")}
        env["GARANT_PORTAL_PUBLIC_URL"] = address(env, "PORTAL")
        env["GARANT_PUBLIC_APART"] = "true"
        env |= {f"GARANT_STATUS_{name}_PORT": str(free_port()) for name in ("ORIGIN", "HEALTH")}
        env["GARANT_STATUS_PUBLIC_URL"] = address(env, "STATUS")
        with own_file(folder / "home", "status.yaml").open("a") as page:
            page.writelines(f"  - {{id: {group}, name: {group}}}\n" for group in groups)
        garant = stack.enter_context(running(env))
        run = read_run(folder / "home")
        assert run is not None
        roots = [psutil.Process(run.pid)]
        log = stack.enter_context((folder / "public.log").open("wb"))
        for arguments, own in (
            (["portal"], {}),
            (["status-public", "--origin", address(env, "STATUS_ORIGIN")], {"GARANT_HOME": str(folder)}),
        ):
            process = subprocess.Popen([GARANT, "run", *arguments], env=ours | env | own, stderr=log)
            stack.callback(stop_process, process, 30)
            roots.append(psutil.Process(process.pid))
        yield Server(garant, env, folder, relay, run, roots)
        assert read_run(folder / "home") == run, "a program was restarted"


def address(env: Mapping[str, str], name: str) -> str:
    """The URL of the port that the setting GARANT_{name}_PORT names."""
    return f"http://{HOST}:{env[f'GARANT_{name}_PORT']}"


def move_in(server: Server, size: int, *, is_invoiced: bool = True) -> None:
    """Publishes terms, and imports a customer for each of the targets Shop0, Shop1 and so on. Their first
    invoices are due at once with `is_invoiced`, and otherwise next month."""
    garant, terms, sheet = server.garant, server.folder / "terms.yaml", server.folder / "customers.csv"
    first_day = datetime.now(UTC).date().replace(day=1)
    invoice_from = first_day if is_invoiced else (first_day + timedelta(days=31)).replace(day=1)
    template = [GARANT, "terms", "template", "--yaml", "--effective-on", str(first_day)]
    terms.write_bytes(subprocess.check_output(template))
    garant("terms", "publish", str(terms), "--built-in-applied", "no")
    seller = "--name Vendor --postal-code 3000 --town Bern --country CH --iban CH9300762011623852957"
    garant("seller", "set", *seller.split(), "--vat-number", "")
    lines = [
        f"S-{n},c{n},Customer {n},Seeweg 3,8000,Zurich,CH,eva@c{n}.example,eva@c{n}.example,100,CHF,monthly,"
        f"{first_day},{invoice_from},Shop{n}"
        for n in range(size)
    ]
    header = (
        "Subscription,Account,Company,Street,Postcode,City,Country,Email,Contacts,Price,Currency,"
        "Billing period,Start date,Invoice from,Targets"
    )
    sheet.write_text("\n".join([header, *lines]))
    garant("subscription", "import", str(sheet))


def _open_screens(env: Mapping[str, str], relay: Relay) -> None:
    """Opens everything in the menus of the console and the portal, a customer, and the status page."""

    def open_menu(client: httpx.Client, start: str) -> None:
        menu = client.get(start).raise_for_status().text.partition("<nav")[2].partition("</nav>")[0]
        for link in re.findall(r'href="(/[^"]*)"', menu):
            client.get(link, follow_redirects=True).raise_for_status()

    def find_links() -> list[str]:
        return re.findall(
            r"http\S+/sign-in\S+", " ".join(parse_email(one.raw).text for one in relay.accepted)
        )

    with signed_in_client(address(env, "CONSOLE"), STAFF, "en") as console:
        open_menu(console, "/customers/c0")
    eventually(lambda: accepts(int(env["GARANT_PORTAL_PORT"])) and accepts(int(env["GARANT_STATUS_PORT"])))
    with httpx.Client(base_url=address(env, "PORTAL"), headers=OWN, timeout=60) as portal:
        portal.post("/sign-in", data={"address": "eva@c0.example", "after": "/"}).raise_for_status()
        portal.post("/sign-in/link", data={"link": eventually(find_links)[-1]})
        open_menu(portal, "/")
    httpx.get(address(env, "STATUS"), follow_redirects=True).raise_for_status()


def watch(roots: Sequence[psutil.Process], seconds: float) -> Line:
    """The highest memory and the mean processor time of `roots` and their descendants."""

    def processes() -> list[psutil.Process]:
        return [one for root in roots for one in (root, *root.children(recursive=True))]

    def processor_s() -> dict[str, float]:
        return {_name(one): sum(one.cpu_times()[:4]) for one in processes()}  # with children that have ended

    before, began, samples = processor_s(), time.monotonic(), []
    for _ in range(_SAMPLES):
        time.sleep(seconds / _SAMPLES)
        samples.append(_memory_mb(processes()))
    after, percent = processor_s(), 100 / (time.monotonic() - began)
    highest = max(samples, key=lambda sample: sum(sample.values()))
    return {
        "memory_mb": round(sum(highest.values())),
        "percent": round((sum(after.values()) - sum(before.values())) * percent, 1),
        "memory_mb_of": {name: round(size, 1) for name, size in highest.items()},
        "percent_of": {name: round((after[name] - before.get(name, 0)) * percent, 2) for name in after},
    }


def _name(process: psutil.Process) -> str:
    return f"{process.name()} {process.pid}"


def _memory_mb(processes: Sequence[psutil.Process]) -> dict[str, float]:
    """The proportional set size of each process, with mapped files as an entry of their own.

    The kernel would charge a part of those files to this benchmark and its broker, which map them too. So
    each file counts at least with all that one of `processes` has of it in memory.
    """
    sizes, files, files_share = {}, Counter[str](), 0
    for process in processes:
        rollup = Path(f"/proc/{process.pid}/smaps_rollup").read_text()
        size = {name: int(kb) * 1024 for name, kb in re.findall(r"(\w+): +(\d+) kB", rollup)}
        sizes[_name(process)] = size["Pss_Anon"] / 1e6
        files_share += size["Pss"] - size["Pss_Anon"]
        files |= Counter({one.path: one.rss - one.anonymous for one in process.memory_maps()})
    return sizes | {"mapped files": max(files.total(), files_share) / 1e6}


def rows(line: Line) -> list[Row]:
    """Returns the rows of the benchmarks' page for a line of this module."""
    if line["part"] != "one-server":
        return []
    used = f"{line['memory_mb']} MB of memory and {line['percent']} % of a core"
    return [Row(f"A whole installation with {line['size']:,} targets and customers, at rest", used)]
