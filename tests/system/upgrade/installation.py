"""Writes the fixture of a release: `python -m tests.system.upgrade.installation VERSION [--checkout FOLDER]`.

The release's own `garant` lives through the same story twice, on SQLite and on PostgreSQL. Do it for each
release, and never change its files again: from then on the tests of upgrades go on from them.
"""

from __future__ import annotations

import json
import lzma
import os
import re
import shutil
import subprocess
import tarfile
import tempfile
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from hashlib import sha256
from pathlib import Path

import click
import pytest
from sqlalchemy import make_url

from tests.kit.garant_up import Garant, new_environment, running
from tests.kit.postgres_server import find_programs
from tests.kit.waiting import eventually
from tests.system.upgrade.answers import Answers, list_questions, read_answers
from tests.system.upgrade.releases import (
    FIXTURES,
    RELEASES,
    ROOT,
    checksum_migrations,
    database_settings,
    empty_databases,
)
from tests.system.upgrade.story import live_through_story

_OF_THE_MACHINE = re.compile(r"home/(logs|run\.lock|kafka/broker\.(log|properties)|[^/]*\.(token|key))")
"""Paths and secrets, which a start writes again."""
_OF_ONE_POSTGRES = re.compile(rb"^(\\(un)?restrict \w+|SET transaction_timeout = 0;)\n", re.M)
"""What only psql, or only a newer server, understands."""


@contextmanager
def in_environment(environment: Mapping[str, str]) -> Iterator[None]:
    """Lets the clients of this process find an installation."""
    with pytest.MonkeyPatch.context() as patch:
        for name, value in environment.items():
            patch.setenv(name, value)
        yield


def digest_replay(program: str, archive: Path) -> str:
    """The SHA-256 of every event that the archive's history leads to."""
    command = [program, "replay", "--archive", str(archive), "--processes", "1"]
    events = subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout
    assert b'"CreditGranted"' in events
    return sha256(events).hexdigest()


def print_surface(python: str) -> str:
    """That of the Garant which `python` imports."""
    command = [python, str(Path(__file__).with_name("surface.py"))]
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout


@contextmanager
def _after_story(home: Path, program: str, settings: Mapping[str, str]) -> Iterator[tuple[Garant, Answers]]:
    environment = new_environment(home, partitions={}) | {"GARANT_DEMO_HISTORY": "on", **settings}
    log = home / "logs" / "history.log"
    with in_environment(environment), running(environment, program) as garant:
        eventually(lambda: log.exists() and "days of" in log.read_text())
        live_through_story(garant, home.parent)
        answers = eventually(_answers_at_rest)
        garant("verify", "--settle", "0")
        yield garant, answers
        assert read_answers(answers) == answers


def _answers_at_rest() -> Answers | None:
    """None while something still changes. Billing sends its emails every 30 s."""
    before = read_answers(list_questions())
    time.sleep(35)
    return before if read_answers(list_questions()) == before else None


def _write_home(program: str, work: Path, fixture: Path) -> Answers:
    with _after_story(work / "home", program, {}) as (_, answers):
        pass
    _pack(work / "home", fixture)
    return answers


def _write_backup(program: str, work: Path, fixture: Path) -> Answers:
    """As docs/operations/back-up.md says: while everything runs, the databases first."""
    with (
        empty_databases(work) as urls,
        _after_story(work / "postgresql", program, database_settings(urls)) as (garant, answers),
    ):
        for service, url in urls.items():
            (fixture / f"{service}.sql.xz").write_bytes(lzma.compress(_dump(url)))
        garant("archive", "write", str(work / "archive"))
    _pack(work / "archive", fixture)
    return answers


def _dump(url: str) -> bytes:
    """Plain statements, which every version of PostgreSQL takes from any client."""
    address = make_url(url).set(drivername="postgresql").render_as_string(hide_password=False)
    options = ("--format=plain", "--inserts", "--no-owner", "--no-privileges")
    dump = subprocess.run(
        [find_programs() / "pg_dump", *options, address], stdout=subprocess.PIPE, check=True
    )
    return _OF_ONE_POSTGRES.sub(b"", dump.stdout)


def _pack(folder: Path, fixture: Path) -> None:
    def choose(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
        entry.uid, entry.gid, entry.uname, entry.gname = 0, 0, "", ""
        return None if _OF_THE_MACHINE.fullmatch(entry.name) else entry

    with tarfile.open(fixture / f"{folder.name}.tar.xz", "w:xz", preset=9) as archive:
        archive.add(folder, folder.name, filter=choose)


@click.command()
@click.argument("version")
@click.option(
    "--checkout",
    type=click.Path(exists=True, file_okay=False, resolve_path=True, path_type=Path),
    default=ROOT,
    help="The release's sources, after `make install`; these if left out.",
)
def write_fixture(version: str, checkout: Path) -> None:
    """Keep what release VERSION stores and offers."""
    if (FIXTURES / version).exists():
        raise click.ClickException(f"{FIXTURES / version} exists, and a release's fixture is never changed.")
    for name in [name for name in os.environ if name.startswith("GARANT_") and name != "GARANT_CACHE"]:
        del os.environ[name]
    program = str(checkout / ".venv" / "bin" / "garant")
    said = subprocess.run([program, "--version"], stdout=subprocess.PIPE, text=True, check=True).stdout
    if version not in said.split():
        raise click.ClickException(f"{program} is not {version}: it says {said.strip()!r}.")
    with tempfile.TemporaryDirectory() as folder:
        work, fixture = Path(folder), Path(folder) / version
        fixture.mkdir()
        (fixture / "surface.txt").write_text(print_surface(str(checkout / ".venv" / "bin" / "python")))
        (fixture / "migrations.sha256").write_text(checksum_migrations(checkout))
        answers = {
            "home": _write_home(program, work, fixture),
            "backup": _write_backup(program, work, fixture),
            "replay": digest_replay(program, work / "archive"),
        }
        (fixture / "answers.json.xz").write_bytes(lzma.compress(json.dumps(answers, indent=1).encode()))
        shutil.copytree(fixture, FIXTURES / version)
    (FIXTURES / RELEASES[-1] / "surface.txt").unlink()


if __name__ == "__main__":
    write_fixture()
