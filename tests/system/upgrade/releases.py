"""What each release has left in `fixtures/VERSION/`, and how a test gets a copy of it.

| file | what |
| --- | --- |
| home.tar.xz | the folder of `garant up`: Kafka's disk, the SQLite databases, the agents' folders |
| archive.tar.xz, SERVICE.sql.xz | the backup of an installation on PostgreSQL |
| answers.json.xz | what the services of both said in the end, and the digest of the archive's replay |
| surface.txt | what programs can rely on, see `surface.py`; only the last release keeps this file |
| migrations.sha256 | the checksums of its migrations |
"""

from __future__ import annotations

import json
import lzma
import tarfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import cache
from hashlib import sha256
from pathlib import Path
from typing import Any

from sqlalchemy import NullPool, create_engine

from tests.kit.databases import empty_url
from tests.system.upgrade.surface import Surface, parse_surface

ROOT = Path(__file__).resolve().parents[3]
FIXTURES = Path(__file__).parent / "fixtures"
RELEASES = sorted(path.name for path in FIXTURES.glob("*") if path.is_dir())
DATABASES = ("billing", "support", "status")

BREAKS = {
    "setting GARANT_CONSOLE_OTHER_PROGRAMS: is gone": "GARANT_CONSOLE_OTHER_PROGRAMS",
    "chart schema.console.settings: has lost GARANT_CONSOLE_OTHER_PROGRAMS": "GARANT_CONSOLE_OTHER_PROGRAMS",
    "setting GARANT_FORMAT1_ANSWERS: is gone": "GARANT_FORMAT1_ANSWERS",
    "route billing GET /region answer: has lost is_old": "is_old",
    "route status GET /alerts: has lost query:also": "also",
    "route status GET /alerts: has lost query:ibans": "ibans",
    "setting GARANT_BILLING_REQUIRE_SELLER: is gone": "GARANT_BILLING_REQUIRE_SELLER",
    "chart schema.billing.settings: has lost GARANT_BILLING_REQUIRE_SELLER": "GARANT_BILLING_REQUIRE_SELLER",
    **{
        f"chart values.{value}: has lost {service}": value
        for value in ("kafka.security.usernames", "kafka.security.certSecrets")
        for service in ("console", "portal")
    },
}
"""What the last release offered and this work tree does not, with the name that the changelog must have."""


def unpack(release: str, name: str, folder: Path) -> Path:
    """Unpacks "home" or "archive" into `folder`, and returns its path."""
    with tarfile.open(FIXTURES / release / f"{name}.tar.xz") as archive:
        archive.extractall(folder, filter="data")
    return folder / name


def unpack_database(release: str, service: str, folder: Path) -> str:
    """Writes the SQLite database of a service, as the release has left it, into `folder`. Returns its URL."""
    (folder / "home").mkdir(parents=True, exist_ok=True)
    for name, data in _read_databases(release).items():
        if name.startswith(f"home/{service}.db"):
            (folder / name).write_bytes(data)
    return f"sqlite:///{folder}/home/{service}.db"


@cache  # most of the archive is Kafka's disk, which takes half a second to unpack
def _read_databases(release: str) -> dict[str, bytes]:
    with tarfile.open(FIXTURES / release / "home.tar.xz") as archive:
        return {one.name: archive.extractfile(one).read() for one in archive if ".db" in one.name}


def recorded_answers(release: str) -> dict[str, Any]:
    return json.loads(lzma.decompress((FIXTURES / release / "answers.json.xz").read_bytes()))


def recorded_surface() -> Surface:
    """What the last release offered."""
    return parse_surface((FIXTURES / RELEASES[-1] / "surface.txt").read_text())


def list_migrations(root: Path) -> list[Path]:
    """The migrations in a checkout with the files that they read, relative to `root`."""
    files = root.glob("services/*/migrations/versions/*")
    return sorted(file.relative_to(root) for file in files if file.is_file())


def checksum_migrations(root: Path) -> str:
    """The checksums of the files of `list_migrations`, in the form of `sha256sum`."""
    return "".join(
        f"{sha256((root / one).read_bytes()).hexdigest()}  {one}\n" for one in list_migrations(root)
    )


def load_dump(release: str, service: str, url: str) -> None:
    """Fills the empty PostgreSQL database at `url` with the release's dump of a service."""
    script = lzma.decompress((FIXTURES / release / f"{service}.sql.xz").read_bytes())
    # Without a pool, because the script changes the search path of its connection.
    with create_engine(url, poolclass=NullPool).begin() as connection:
        connection.connection.driver_connection.execute(script)


@contextmanager
def empty_databases(folder: Path) -> Iterator[dict[str, str]]:
    """The URL of an empty PostgreSQL database for each service."""
    with ExitStack() as stack:
        yield {name: stack.enter_context(empty_url("postgresql", folder)) for name in DATABASES}


def database_settings(urls: dict[str, str]) -> dict[str, str]:
    return {f"GARANT_{name.upper()}_DATABASE_URL": url for name, url in urls.items()}
