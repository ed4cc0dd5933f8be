"""Keeps real installations apart from the demonstration, whose terms would apply to every customer."""

from __future__ import annotations

from pathlib import Path

from garant.errors import OperatorError
from shared.security.private_files import create_atomically

DEMO_PROBES_NAME = "demo-probes.yaml"
"""The file whose presence in GARANT_HOME shows that the demo has run there. Every release writes it."""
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
    """Returns the error to raise if `home` holds the demonstration but an empty installation is wanted."""
    return HoldsDemonstration(
        f"{home} holds the demonstration, whose terms and customers cannot be taken back. Start the empty "
        "installation in a new folder: `export GARANT_HOME=~/garant`, then `garant up --empty`. Or delete "
        f"{home} first, if you need nothing in it."
    )


def own_file(home: Path, name: str) -> Path:
    """Returns the path of the user-edited file `name` in `home`, creating it from a template if missing."""
    if not (home / name).exists():
        create_atomically(home / name, Path(__file__).with_name(name).read_bytes())
    return home / name
