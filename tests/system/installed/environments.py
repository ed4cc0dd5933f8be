"""Garant as a user gets it: built from what git knows, and installed into an environment of its own."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
UV = str(Path(sys.executable).with_name("uv"))


def run(*command: object, cwd: Path | None = None) -> str:
    done = subprocess.run([str(word) for word in command], cwd=cwd, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def commit_sources(folder: Path) -> Path:
    """A repository in `folder` whose only commit has the files as they are now, committed here or not."""
    names = run("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", cwd=ROOT)
    for name in filter(None, names.split("\0")):
        if (ROOT / name).exists():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(ROOT / name, folder / name, follow_symlinks=False)
    nobody = ("-c", "user.name=Test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false")
    for command in (("init",), ("add", "."), (*nobody, "commit", "--message", "Sources")):
        run("git", *command, cwd=folder)
    return folder


def build_wheel(sources: Path, folder: Path) -> Path:
    """By way of the source distribution, so that what is missing there shows, too."""
    run(UV, "build", "--python", sys.executable, "--out-dir", folder, sources)
    (wheel,) = folder.glob("*.whl")
    return wheel


def install_with_uv(requirement: str, folder: Path) -> Path:
    """Returns the new environment's `bin`. As for a user, versions are the newest allowed, not the locked."""
    run(UV, "venv", "--python", sys.executable, folder, cwd=folder.parent)
    run(UV, "pip", "install", "--python", folder, requirement, cwd=folder.parent)
    return folder / "bin"


def install_with_pip(requirement: str, folder: Path) -> Path:
    """The same as the README says it."""
    run(sys.executable, "-m", "venv", folder)
    run(folder / "bin" / "pip", "install", requirement, cwd=folder.parent)
    return folder / "bin"
