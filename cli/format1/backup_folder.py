"""Recognises a backup of format 1, without importing the libraries that are needed to read it."""

from __future__ import annotations

from pathlib import Path


def list_cuts(folder: Path) -> list[str]:
    """Returns the names of a backup's cuts (the points in time that it can restore), oldest first."""
    return sorted(path.stem for path in (folder / "cuts").glob("*.json"))


def is_old_backup(location: str) -> bool:
    """Whether `location` holds a format 1 backup. False if it also holds an archive, as that is newer."""
    return bool(list_cuts(Path(location))) and not Path(location, "manifest.json").exists()
