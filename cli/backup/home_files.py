"""Backs up and restores the files of GARANT_HOME that cannot be rebuilt. Unknown files count as secrets."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

import yaml

from cli.local.settings import LocalSettings
from services.probe.configuration.agents_file import load
from shared.runtime.settings_file import SETTINGS_FILE, read_settings_file, update_settings_file
from shared.security.private_files import create_atomically, write_atomically
from shared.user_input.yaml_text import ConfigurationInvalid

_REBUILT = re.compile(
    r"\..*|local-backups|kafka(\.env)?|logs|probe|run\..*|demo-is-broken|(billing|support|status)\.db.*"
    r"|status(|-public|\.snapshot.*|\.texts.*)"
)
_PLAIN_FILE = re.compile(r"empty|(demo-probes|status|seller)\.yaml|.*\.(png|jpe?g)")
_NAMES_PLAIN_FILE = re.compile(r"GARANT_\w+_(CONFIG|(SELLER|CSV|CA)_FILE)")
_OWN_SECRET = re.compile(r"(billing|support|status|portal|mail)\.token|garant\.env")
_SECRET_NAME = re.compile(
    r"SECRET|(TOKEN|PASSWORD|PASSPHRASE|KEY|KEY_ID|HEADERS|(DATABASE|WEBHOOK|HEARTBEAT)_URL)$"
)
_LOGIN_OR_QUERY = re.compile(r":\S*@|://.*\?")
_PLAIN_HEADER = re.compile(r"accept.*|user-agent|cache-control|x-scope-orgid", re.IGNORECASE)
_MISSING = {"env": "NOT_IN_THE_BACKUP"}
"""Stands in for a secret header's value in a backup. It names an unset variable, so after a restore the
check's result is unknown. Without the header, the check might report an outage that earns credits."""
_LOCATES_DATA = re.compile(r"GARANT_KAFKA_\w+|\w+_DATABASE_URL")


def collect_files(home: Path, plain: Path, secret: Path) -> Iterator[str]:
    """Backs up `home`: secrets to `secret`, the rest to `plain`. Yields what to redo if `secret` is lost."""
    named = {Path(value).resolve() for name, value in os.environ.items() if _NAMES_PLAIN_FILE.fullmatch(name)}
    probes, variables = (LocalSettings().probes or home / "probes.yaml").resolve(), set[str]()
    for path in _list_files(one for one in home.iterdir() if not _REBUILT.fullmatch(one.name)):
        name = path.relative_to(home).as_posix()
        is_plain = _PLAIN_FILE.fullmatch(name) or path.resolve() in named
        write_atomically((plain if is_plain else secret) / name, path.read_bytes())
        if path.resolve() == probes:
            variables.update(re.findall(r"\w+", path.read_text("latin-1").replace("\0", "")))
            yield from (f"{name}: {one}" for one in _redact_probes(path, plain / name))
        elif name == "console.token":
            yield "tokens: new ones are made, so the links to credits that customers have stop working"
        elif not (is_plain or _OWN_SECRET.fullmatch(name)):
            yield f"{name}: put this file back"
    settings = read_settings_file(home / SETTINGS_FILE)
    for name, value in list(settings.items()):
        if value and (name in variables or _SECRET_NAME.search(name) or _LOGIN_OR_QUERY.search(value)):
            del settings[name]
            yield f"{SETTINGS_FILE}: set {name} again"
    update_settings_file(plain / SETTINGS_FILE, settings)  # without comments, which may hold old passwords


def _list_files(paths: Iterable[Path]) -> Iterator[Path]:
    """Yields the files below `paths`, except for archives, virtual environments, the cache and lost+found."""
    for path in sorted(one for one in paths if one.name != "lost+found"):
        if path.is_file():
            yield path
        elif path.is_dir() and path.resolve() != LocalSettings().cache.expanduser().resolve():
            is_skipped = (path / "manifest.json").exists() or (path / "pyvenv.cfg").exists()
            yield from _list_files(() if is_skipped else path.iterdir())


def _redact_probes(source: Path, target: Path) -> Iterator[str]:
    """Copies the probe configuration without comments, query strings and header values that may be secret.
    Yields advice on what to enter again after a restore."""
    try:
        config = load(source).model_dump(mode="json", exclude_unset=True)
    except ConfigurationInvalid:
        yield "write it again; it has mistakes, so its secrets could not be told from the rest"
        return
    checks = [(one["target"], check) for one in config.get("targets", ()) for check in one["checks"]]
    for owner, request in checks + [(one["location"], one) for one in config.get("prometheus", ())]:
        for header in request.get("headers", ()):
            if not _PLAIN_HEADER.fullmatch(header["name"]) and header.pop("value", None):
                header |= _MISSING
                yield f"enter the header {header['name']} of {owner} again"
        if "?" in request.get("path", ""):
            request["path"] = request["path"].partition("?")[0]
            request.setdefault("headers", []).append({"name": "X-Query-Missing", **_MISSING})
            yield f"enter the query string of {owner} again, and remove the header X-Query-Missing"
    write_atomically(target, yaml.safe_dump(config, allow_unicode=True, sort_keys=False).encode())


def restore_files(folder: Path, home: Path) -> Iterator[str]:
    """Copies all but the settings to `home`, and overwrites nothing. Yields a note for each conflict."""
    for source in sorted(folder.rglob("*")):
        if source.is_file() and source != folder / SETTINGS_FILE:
            path, data = home / source.relative_to(folder), source.read_bytes()
            create_atomically(path, data)
            if path.read_bytes() != data:
                create_atomically(path.with_name(f"{path.name}.restored"), data)
                yield f"{path} was there already, and stays. The backup's is {path.name}.restored."


def read_new_settings(folder: Path, old_home: str, home: Path) -> dict[str, str]:
    """Returns the backed-up settings that `home` lacks. Kafka settings and database URLs are left out. They
    would lead to the old installation's broker and databases."""
    present = read_settings_file(home / SETTINGS_FILE)
    return {
        name: f"{home}{value.removeprefix(old_home)}" if value.startswith(f"{old_home}/") else value
        for name, value in read_settings_file(folder / SETTINGS_FILE).items()
        if value and not present.get(name) and not _LOCATES_DATA.fullmatch(name)
    }
