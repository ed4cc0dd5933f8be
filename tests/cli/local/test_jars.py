"""Downloads of pinned jars, from a real HTTP server."""

from __future__ import annotations

import hashlib
import ssl
from collections.abc import Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from io import StringIO
from pathlib import Path
from threading import Thread
from typing import Any, ClassVar

import pytest
import trustme
from rich.console import Console

from cli.local.jars import Jar, JarsUnavailable, fetch_jars, read_lock
from cli.local.local_kafka import DEPLOY
from cli.local.ports import HOST, free_port

CONTENT = {name: name.encode() * 50_000 for name in ("alpha", "beta", "gamma")}
JARS = tuple(
    Jar("org.example", name, "1.0", hashlib.sha256(content).hexdigest(), len(content))
    for name, content in CONTENT.items()
)


class Repository(SimpleHTTPRequestHandler):
    """A Maven repository. `breaks` counts the downloads of each file that end half-way."""

    asked: ClassVar[list[str]] = []
    breaks: ClassVar[dict[str, int]] = {}

    def copyfile(self, source: Any, outputfile: Any) -> None:
        name, data = Path(self.path).name, source.read()
        self.asked.append(name)
        if self.breaks.get(name, 0) > 0:
            self.breaks[name] -= 1
            data = data[: len(data) // 2]
        outputfile.write(data)

    def log_message(self, *_: object) -> None:
        """Quiet."""


@pytest.fixture
def repository(tmp_path: Path, clean_environment: pytest.MonkeyPatch) -> Iterator[Path]:
    """The folder of a running repository that has the three jars. Downloads go to GARANT_CACHE. As with a
    company's mirror, only the system's certificate authorities know its certificate."""
    folder = tmp_path / "repository"
    for jar in JARS:
        file = folder / jar.path
        file.parent.mkdir(parents=True)
        file.write_bytes(CONTENT[jar.artifact])
    Repository.asked.clear()
    Repository.breaks.clear()
    server = ThreadingHTTPServer((HOST, 0), partial(Repository, directory=str(folder)))
    authority, context = trustme.CA(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    authority.issue_cert(HOST).configure_cert(context)
    authority.cert_pem.write_to_path(tmp_path / "system.pem")
    clean_environment.setenv("SSL_CERT_FILE", str(tmp_path / "system.pem"))
    server.socket = context.wrap_socket(server.socket, server_side=True)
    thread = Thread(target=server.serve_forever, args=(0.02,))
    thread.start()
    clean_environment.setenv("GARANT_MAVEN_URL", f"https://{HOST}:{server.server_port}")
    clean_environment.setenv("GARANT_CACHE", str(tmp_path / "cache"))
    yield folder
    server.shutdown()
    thread.join()
    server.server_close()


def fetch(folder: Path, *jars: Jar) -> list[Path]:
    lock = folder / "jars.lock"
    lines = (f"{jar.group}:{jar.artifact}:{jar.version} {jar.sha256} {jar.size}\n" for jar in jars or JARS)
    lock.write_text("".join(lines))
    return fetch_jars(lock, Console(file=StringIO()))


@pytest.mark.parametrize("lock", sorted(DEPLOY.parent.glob("*/jars.lock")), ids=str)
def test_the_committed_locks_can_be_read(lock: Path) -> None:
    jars = read_lock(lock)
    assert len({jar.name for jar in jars}) == len(jars) > 0


@pytest.mark.parametrize("line", ["a:b:1 00 5", "a:b 00 5", f"a:b:1 {'0' * 64}", f"a:b:1 {'0' * 64} x"])
def test_a_wrong_line_of_a_lock_is_named(tmp_path: Path, line: str) -> None:
    lock = tmp_path / "jars.lock"
    lock.write_text(f"# a comment\n\n{line}\n")
    with pytest.raises(JarsUnavailable, match=r"line 3 is not `group:artifact:version sha256 bytes`"):
        read_lock(lock)


def test_only_missing_and_damaged_files_are_downloaded(repository: Path) -> None:
    files = fetch(repository)
    assert [file.read_bytes() for file in files] == list(CONTENT.values())
    data = bytearray(files[0].read_bytes())
    data[1_000] ^= 1  # the same size: only the checksum differs
    files[0].write_bytes(data)
    Repository.asked.clear()
    assert fetch(repository)[0].read_bytes() == CONTENT["alpha"]
    assert Repository.asked == ["alpha-1.0.jar"]


@pytest.mark.slow
def test_a_download_that_breaks_off_is_tried_again_and_the_others_are_kept(repository: Path) -> None:
    Repository.breaks["beta-1.0.jar"] = 5
    with pytest.raises(JarsUnavailable, match="Connect to the internet"):
        fetch(repository)
    assert fetch(repository)[1].read_bytes() == CONTENT["beta"]
    assert Repository.asked.count("beta-1.0.jar") == 6
    assert Repository.asked.count("alpha-1.0.jar") == 1


def test_a_file_that_is_not_the_pinned_one_is_never_used(repository: Path, tmp_path: Path) -> None:
    (repository / JARS[2].path).write_bytes(b"x" * JARS[2].size)
    with pytest.raises(JarsUnavailable, match="not the file in the lock file"):
        fetch(repository)
    assert not list((tmp_path / "cache" / "jars").glob("*gamma*"))


def test_a_missing_file_or_repository_is_an_error_that_says_what_to_do(
    repository: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    missing = Jar("org.example", "delta", "1.0", "0" * 64, 5)
    with pytest.raises(JarsUnavailable, match=r"404.*GARANT_MAVEN_URL"):
        fetch(repository, missing)
    monkeypatch.setenv("GARANT_MAVEN_URL", f"http://{HOST}:{free_port()}")
    with pytest.raises(JarsUnavailable, match="Connect to the internet"):
        fetch(repository, missing)
