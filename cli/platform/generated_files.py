"""Writes or checks the repository's files that are generated from the code."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

import click

from garant.errors import OperatorError
from shared.runtime.checkout import CHECKOUT

REPOSITORY = CHECKOUT or Path()
"""The root for generated files: the Git checkout, or else the current folder, never the installed package."""


class OutOfDate(OperatorError):
    """Files differ from what the command would write."""


def write_or_check(folder: Path, files: Mapping[str, str], command: str, *, check: bool) -> None:
    """Writes `files` (text by file name) to `folder`. With `check`, writes nothing and raises OutOfDate if a
    file is missing or differs. The error's message tells the user to run `command`."""
    names = ", ".join(files)
    if not check:
        folder.mkdir(parents=True, exist_ok=True)
        for name, text in files.items():
            (folder / name).write_text(text)
        click.echo(f"written to {folder}: {names}")
        return
    wrong = [
        name
        for name, text in files.items()
        if not (folder / name).exists() or (folder / name).read_text() != text
    ]
    if wrong:
        raise OutOfDate(
            f"{folder} does not match the code ({', '.join(wrong)}). Run `{command}`, review the changes "
            "(other programs rely on these files), and commit them."
        )
    click.echo(f"up to date in {folder}: {names}")
