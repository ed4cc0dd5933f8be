"""Whether an installation runs with the demonstration, whose terms would apply to every customer."""

from __future__ import annotations

from pathlib import Path

from garant.errors import OperatorError
from shared.security.private_files import create_atomically

DEMO_PROBES_NAME = "demo-probes.yaml"
"""Every release writes this file into the home in which it runs the demonstration."""
_MARKER = "empty"
_MARKER_TEXT = b"While this file exists, `garant up` runs this installation without the demonstration.\n"


class HoldsDemonstration(OperatorError):
    """The installation cannot become an empty one; the message says what to do."""


def is_marked_empty(home: Path) -> bool:
    """Whether `garant up --empty` has run in `home`."""
    return (home / _MARKER).exists()


def mark_empty(home: Path) -> None:
    """Makes every later `garant up` in `home` leave out the demonstration."""
    create_atomically(home / _MARKER, _MARKER_TEXT)


def check_home(home: Path) -> None:
    """Raises HoldsDemonstration if the demonstration has run in `home`."""
    if (home / DEMO_PROBES_NAME).exists():
        raise refuse_home(home)


def refuse_home(home: Path) -> HoldsDemonstration:
    """The error for a `home` with the demonstration."""
    return HoldsDemonstration(
        f"{home} holds the demonstration, whose terms and customers cannot be taken back. Start the empty "
        "installation in a new folder: `export GARANT_HOME=~/garant`, then `garant up --empty`. Or delete "
        f"{home} first, if you need nothing in it."
    )


def own_file(home: Path, name: str) -> Path:
    """The configuration file `name` in `home`. It is created at the first start, and then left to people."""
    if not (home / name).exists():
        create_atomically(home / name, Path(__file__).with_name(name).read_bytes())
    return home / name
