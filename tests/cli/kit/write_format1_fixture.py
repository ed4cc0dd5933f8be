"""Writes the fixture: `python -m tests.cli.kit.write_format1_fixture CHECKOUT sqlite`, then with
`postgresql`."""

from __future__ import annotations

import gzip
import json
import lzma
import os
import shutil
import tempfile
import time
from collections.abc import Mapping
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import click

from tests.cli.kit import format1_story
from tests.cli.kit.format1_installation import DATABASES, FIXTURE
from tests.cli.kit.format1_release import OldRelease
from tests.kit.databases import KINDS, empty_url
from tests.kit.waiting import eventually
from tests.system.upgrade.installation import _dump, _pack
from tests.system.upgrade.releases import database_settings

_LISTS = {
    "billing": ("subscriptions", "invoices", "held", "owed", "quarantine"),
    "support": ("tickets", "contacts", "quarantine", "letters", "worklist"),
    "notify": ("letters", "waiting"),
    "status": ("incidents", "hooks", "subscribers/count"),
}
_READ_FILES = """
import json, pathlib, sys, msgspec
from services.probe import config, declarations
from services.status import configuration
folder, read = pathlib.Path(sys.argv[1]), {}
for file in sorted(folder.glob("agent-*.yaml")):
    agent = config.load(file)
    declared = [json.loads(declarations.encode(declarations.declaration(agent, t, 0))) for t in agent.targets]
    read[file.name] = {"configuration": agent.model_dump(), "declared": declared}
for file in sorted(folder.glob("status-*.yaml")):
    read[file.name] = msgspec.to_builtins(configuration.load(file))
(folder / "as-read.json").write_text(json.dumps(read) + "\\n")
"""


def _read_answers(old: OldRelease) -> dict[str, Any]:
    routes = [f"{service} /{name}" for service, names in _LISTS.items() for name in names]
    for row in old.get("billing /subscriptions"):
        parts = ["ledger", "credits", "quota-warnings"]
        parts += [] if row["account"] == "ended" else ["next-invoice"]
        routes += [f"billing /subscriptions/{row['subscription']}/{part}" for part in parts]
    for service, name in (("support", "ticket"), ("notify", "letter"), ("status", "hook")):
        routes += [f"{service} /{name}s/{row[name]}" for row in old.get(f"{service} /{name}s")]
    return {route: old.get(route) for route in routes}


def _emails_are_sent(old: OldRelease) -> bool:
    """Whether none was written or sent for longer than the services gather news."""
    before = old.get("support /letters") + old.get("notify /letters")
    time.sleep(10)
    return before == old.get("support /letters") + old.get("notify /letters")


def _live_through_story(old: OldRelease) -> dict[str, Any]:
    """Returns the APIs' last answers."""
    with ExitStack() as broker:
        broker.enter_context(old.broker())
        with old.services():
            for step in format1_story.BEFORE_FIRST_CUT:
                step(old)
            old.garant("backup", "write", str(old.work / "backup"))
            for step in format1_story.AFTER_FIRST_CUT:
                step(old)
            eventually(lambda: _emails_are_sent(old))
            format1_story.work_without_mail_server(old)
            old.stop("sla")
            broker.close()
            format1_story.work_without_kafka(old)
            return _read_answers(old)


def _write_replay_file(backup: Path, file: Path) -> None:
    """The journal's partitions as one history. The replay skips what several of them have, by its source."""
    parts = sorted(backup.glob("records/sla.journal/*/*.gz"))
    records = (line for part in parts for line in gzip.decompress(part.read_bytes()).splitlines())
    entries = [json.loads(record)["value"] + "\n" for record in records]
    file.write_text("".join(sorted(entries, key=lambda entry: json.loads(entry)["recorded_at"])))


def _keep(old: OldRelease, answers: dict[str, Any], urls: Mapping[str, str], fixture: Path) -> None:
    files = {f"{service}.sql": _dump(url) for service, url in urls.items()}
    files["answers.json"] = json.dumps(answers, indent=1).encode()
    backup, history = old.work / "backup", old.work / "history.jsonl"
    with old.broker():
        old.garant("backup", "write", str(backup))
    fixture.mkdir(parents=True)
    _pack(backup, fixture)
    if not urls:
        _write_replay_file(backup, history)
        files[history.name] = history.read_bytes()
        files["replayed.jsonl"] = old.garant("replay", str(history)).encode()
        shutil.move(old.broker_home / "kafka", old.home)
        for file in (*(old.home / "held").iterdir(), old.home / "mail" / "users"):
            file.unlink()  # what the story stopped, and passwords that a start makes again
        _pack(old.home, fixture)
    for name, content in files.items():
        (fixture / f"{name}.xz").write_bytes(lzma.compress(content))


@click.command()
@click.argument("checkout", type=click.Path(exists=True, file_okay=False, resolve_path=True, path_type=Path))
@click.argument("kind", type=click.Choice(KINDS))
def write_fixture(checkout: Path, kind: str) -> None:
    """Keep what commit 06bff0f3 stores. CHECKOUT has its sources, after `make install`. Stop Docker first,
    or Kafka's disk is in a volume."""
    if (FIXTURE / kind).exists():
        raise click.ClickException(f"{FIXTURE / kind} exists. Delete it to write it again.")
    for name in [name for name in os.environ if name.startswith("GARANT_") and name != "GARANT_CACHE"]:
        del os.environ[name]
    with ExitStack() as stack:
        work = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        urls = {name: stack.enter_context(empty_url(kind, work)) for name in DATABASES if kind != "sqlite"}
        old = OldRelease(checkout, work, database_settings(urls))
        _keep(old, _live_through_story(old), urls, FIXTURE / kind)
        old.python("-I", "-c", _READ_FILES, str(FIXTURE / "files"))


if __name__ == "__main__":
    write_fixture()
