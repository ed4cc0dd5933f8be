"""Recognises a backup of format 1, without the libraries that reading it takes."""

from __future__ import annotations

from pathlib import Path


def list_cuts(folder: Path) -> list[str]:
    """Returns the names of the moments that a backup can restore, oldest first."""
    return sorted(path.stem for path in (folder / "cuts").glob("*.json"))


def is_old_backup(location: str) -> bool:
    """An archive that was written into the same folder since is newer, and counts instead."""
    return bool(list_cuts(Path(location))) and not Path(location, "manifest.json").exists()
