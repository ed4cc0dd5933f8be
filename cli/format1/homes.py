"""Recognises a GARANT_HOME of format 1, and copies its token and demo files to the new home."""

from __future__ import annotations

from pathlib import Path

from cli.local.empty.installation import DEMO_PROBES_NAME
from garant.errors import OperatorError
from shared.runtime.unconverted import CONVERT
from shared.security.private_files import create_atomically, write_atomically
from shared.settings import KAFKA_DEFAULTS_NAME

_KEPT_FILES = ("billing.token", "support.token", "status.token", DEMO_PROBES_NAME)
"""Files copied to the new home, so that API tokens stay valid and a demo is still recognised as a demo."""


def is_old_home(home: Path) -> bool:
    """Whether format 1's `garant up` has run in `home`."""
    return (home / "notify.db").exists() or any(home.glob("kafka/log/*sla.promises.state-0"))


def refuse_old_home(home: Path) -> None:
    """Raises OperatorError if `home` has format 1, so that `garant up` changes nothing in it."""
    if is_old_home(home):
        raise OperatorError(f"The installation in {home} has format 1. {CONVERT}")


def fill_home(old: Path, new: Path, kafka_defaults: dict[str, str]) -> None:
    """Copies the tokens and the demo's probes file to `new`, and saves the Kafka settings there."""
    for name in _KEPT_FILES:
        if (old / name).is_file():
            create_atomically(new / name, (old / name).read_bytes())
    lines = "".join(f"{name}={value}\n" for name, value in kafka_defaults.items())
    write_atomically(new / KAFKA_DEFAULTS_NAME, lines.encode())
