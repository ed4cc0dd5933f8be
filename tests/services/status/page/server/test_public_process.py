"""The public page is a process without secrets, which can ask the status service for pages and forms only."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import httpx2 as httpx
import msgspec
import pytest

from cli.local.ports import accepts, free_port
from services.status.page.origin import PageFeed
from services.status.page.server.origin_client import Origin, OriginInvalid
from services.status.page.server.page_copy import PageCopy
from services.status.page.server.protocol import FEED_PATH, VISITOR_HEADER, File, UpToDate
from services.status.page.server.served_files import list_files
from services.status.page.subscribers.subscriptions import LIMITS
from shared.settings import KafkaSettings
from tests.kit.waiting import eventually
from tests.services.status.kit.service import GARANT, TOKEN, URL, StatusPage, report


def client(port: int) -> httpx.Client:
    return httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=60, trust_env=False)


@contextmanager
def public_process(home: Path, origin: int, port: int, health: int, *more: str) -> Iterator[None]:
    """`garant run status-public`, with nothing of the service's environment."""
    command = [GARANT, "run", "status-public", f"--origin=http://127.0.0.1:{origin}", f"--port={port}", *more]
    env = {
        "GARANT_HOME": str(home),
        "GARANT_STATUS_HEALTH_PORT": str(health),
        "GARANT_STATUS_PUBLIC_URL": URL,
    }
    with subprocess.Popen(command, env=env) as process:
        try:
            eventually(lambda: accepts(port if more else health))
            yield
        finally:
            process.terminate()
    assert process.returncode == 0


def children(page: StatusPage) -> list[int]:
    assert page.process is not None
    parent = page.process.pid
    pids = Path(f"/proc/{parent}/task/{parent}/children").read_text().split()
    return [int(pid) for pid in pids if not _is_for_replays(pid)]


def _is_for_replays(pid: str) -> bool:
    with suppress(OSError):  # it has just ended
        return "from multiprocessing" in Path(f"/proc/{pid}/cmdline").read_text()
    return False


def test_one_command_serves_the_public_from_a_child_without_its_secrets(
    topics: KafkaSettings, tmp_path: Path
) -> None:
    page = StatusPage(tmp_path / "home", pgpassword="of-the-database", forwarded_allow_ips="127.0.0.1")
    with ExitStack() as stack:
        stack.callback(page.stop)
        page.start()
        (child,) = children(page)
        environment = Path(f"/proc/{child}/environ").read_text()
        assert "FORWARDED_ALLOW_IPS=127.0.0.1" in environment
        assert not [word for word in (TOKEN, "of-the-database", "GARANT_KAFKA") if word in environment]

        visitor = stack.enter_context(client(page.port))

        def subscribe(address: str, claimed: str) -> int:
            headers = {"X-Forwarded-For": address, VISITOR_HEADER: claimed}
            return visitor.post("/en/subscribe/", data={"email": "wrong"}, headers=headers).status_code

        answers = [subscribe("203.0.113.1", f"192.0.2.{number}") for number in range(LIMITS.per_source + 1)]
        assert answers == [422] * LIMITS.per_source + [429]
        assert subscribe("203.0.113.2", "203.0.113.1") == 422
        assert visitor.post("/en/subscribe/", content=bytes(400_000)).status_code == 413

        os.kill(child, signal.SIGKILL)
        eventually(lambda: child not in children(page))
        assert "strict-transport-security" in page.get("/en/").headers
    eventually(lambda: not accepts(page.port))  # a parent that is killed leaves no child


def test_a_separate_process_copies_the_pages_and_serves_them_while_the_service_is_away(
    topics: KafkaSettings, tmp_path: Path
) -> None:
    origin, health, beside = free_port(), free_port(), free_port()
    page = StatusPage(tmp_path / "home", garant_status_origin_port=origin)
    public = (tmp_path / "public", origin, page.port, health)
    with (
        ExitStack() as stack,
        client(health) as checks,
        client(origin) as inside,
        client(page.port) as visitor,
    ):
        stack.callback(page.stop)
        with public_process(*public):
            assert (checks.get("/live").status_code, checks.get("/ready").status_code) == (200, 503)
            withdrawn = page.home / "status" / "notice.html"
            withdrawn.parent.mkdir()
            withdrawn.write_text("Read this.")
            page.start()
            page.wait_until_ready()
            assert children(page) == []
            eventually(lambda: page.get("/notice.html").text == "Read this.")
            withdrawn.unlink()
            report(topics, "down")
            eventually(lambda: page.shows("major_outage") and page.get("/notice.html").status_code == 404)
            assert page.post("/en/subscribe/", {"email": "anna@example.ch"}).status_code == 200
            assert page.get("/de/unsubscribe/a%20ü%3F").headers["content-language"] == "de"

            staff = {"Authorization": f"Bearer {TOKEN}"}
            routes = page.ask("GET", "/openapi.json").json()["paths"]
            assert "/terms" in routes
            for path, methods in routes.items():
                for method in methods:
                    assert inside.request(method, path, headers=staff).status_code == 404, path
                    assert visitor.request(method, path, headers=staff).status_code in (404, 405), path
            assert page.get(FEED_PATH).status_code == page.get("/.copied").status_code == 404

            folder = f"--folder={withdrawn.parent}"
            with public_process(tmp_path / "none", origin, beside, health, folder), client(beside) as other:
                assert "major_outage" in other.get("/api/v2/components.json").text
                assert "link is incomplete" in other.post("/en/unsubscribe/unknown").text
                assert "link is incomplete" in other.get("/en/unsubscribe/").text

            assert page.process is not None
            page.process.terminate()
            assert page.process.wait(60) == 0
            assert "graceful shutdown" not in page.log.read_text(), "the feed must not hold up a stop"

        with public_process(*public):
            assert checks.get("/ready").status_code == 200
            assert "\ngarant_status_copied_timestamp_seconds 1." in checks.get("/metrics").text
            assert page.shows("major_outage")
            refused = page.post("/en/subscribe/", {"email": "anna@example.ch"})
            assert (refused.status_code, "try again" in refused.text) == (503, True)
            report(topics, "up")
            page.start()
            eventually(lambda: page.shows("operational"))


def test_the_public_process_loads_nothing_of_staff_kafka_or_the_database() -> None:
    source = (
        "import sys, cli.main, cli.run, services.status.page.server.__main__\n"
        "import services.status.page.server.standalone\n"
        "print(*sys.modules)"
    )
    loaded = subprocess.check_output([sys.executable, "-c", source], text=True).split()
    assert not {"aiokafka", "kafka", "faststream", "sqlalchemy", "psycopg", "sqlite3"} & set(loaded)
    ours = {name for name in loaded if name.startswith("services.")}
    assert {name for name in ours if ".page.server" not in name} == {
        "services.status",
        "services.status.page",
    }


def lines(*messages: File | UpToDate) -> list[bytes]:
    return [msgspec.json.encode(message) + b"\n" for message in messages]


def test_only_a_whole_feed_completes_a_copy_and_removes_what_the_origin_no_longer_has(tmp_path: Path) -> None:
    copy = PageCopy(tmp_path)
    copy.apply(lines(File("/index.html", b"old"), File("/en/sla/index.html", b"withdrawn")))
    new, end = lines(File("/index.html", b"new"), UpToDate())
    with pytest.raises(ValueError, match="truncated"):
        copy.apply([new[:-4]])
    assert (copy.copied_at(), len(list_files(tmp_path)), (tmp_path / "index.html").read_text()) == (
        0,
        2,
        "old",
    )
    copy.apply([new, end])
    assert (list(list_files(tmp_path)), (tmp_path / "index.html").read_text()) == (["/index.html"], "new")
    assert copy.copied_at() > 0


@pytest.mark.parametrize("path", ["/../outside", "/en/../../outside", "/.copied", "relative", "/", ""])
def test_a_copy_takes_only_paths_of_pages(tmp_path: Path, path: str) -> None:
    with pytest.raises(ValueError, match="no path of a page"):
        PageCopy(tmp_path / "copy").apply(lines(File(path, b"text")))
    assert list(tmp_path.iterdir()) == []


def test_an_instance_that_knows_nothing_replaces_no_copy(tmp_path: Path) -> None:
    assert PageFeed(tmp_path, has_page=lambda: False).response().status_code == 503


@pytest.mark.parametrize(
    "url", ["", "status:28089", "ftp://status", "http://status:x", "http://status/pages"]
)
def test_a_wrong_origin_is_refused_with_the_right_form(url: str) -> None:
    with pytest.raises(OriginInvalid, match="http://HOST:PORT"):
        Origin(url)
