"""Finds the folder in which an installation of Garant stores its files."""

from __future__ import annotations

import os
from pathlib import Path

DEFAULT_HOME = Path(".garant")


def home_folder() -> Path:
    """The folder of this installation's files: `GARANT_HOME`, by default `.garant`."""
    return Path(os.environ.get("GARANT_HOME") or DEFAULT_HOME)
