"""The folder GARANT_HOME of format 1, and what a new one takes from it beside topics and databases."""

from __future__ import annotations

from pathlib import Path

from cli.local.empty.installation import DEMO_PROBES_NAME
from garant.errors import OperatorError
from shared.runtime.unconverted import CONVERT
from shared.security.private_files import create_atomically, write_atomically
from shared.settings import KAFKA_DEFAULTS_NAME

_KEPT_FILES = ("billing.token", "support.token", "status.token", DEMO_PROBES_NAME)
"""Callers keep their tokens, and a demonstration stays known as one."""


def is_old_home(home: Path) -> bool:
    """Whether `garant up` of format 1 has run there."""
    return (home / "notify.db").exists() or any(home.glob("kafka/log/*sla.promises.state-0"))


def refuse_old_home(home: Path) -> None:
    """Raises OperatorError before `garant up` changes anything in a folder of format 1."""
    if is_old_home(home):
        raise OperatorError(f"The installation in {home} has format 1. {CONVERT}")


def fill_home(old: Path, new: Path, kafka_defaults: dict[str, str]) -> None:
    """Copies the files that go on, and saves the settings that the converted topics need."""
    for name in _KEPT_FILES:
        if (old / name).is_file():
            create_atomically(new / name, (old / name).read_bytes())
    lines = "".join(f"{name}={value}\n" for name, value in kafka_defaults.items())
    write_atomically(new / KAFKA_DEFAULTS_NAME, lines.encode())
