"""Lets every command that reads an archive read a backup of format 1, too."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import click

from cli.format1.backup_folder import is_old_backup


def readable_archive(context: click.Context, _: click.Parameter, location: str | None) -> str | None:
    """A click callback that returns `location`, or a converted copy's location if it is a format 1 backup."""
    if location is None or context.resilient_parsing or not is_old_backup(location):
        return location
    return _convert_backup(context, Path(location))


archive_option = partial(click.option, "--archive", metavar="LOCATION", callback=readable_archive)
"""The `--archive` option of the commands that read an archive. Call it with the command's own `help`."""


def _convert_backup(context: click.Context, folder: Path) -> str:
    """Converts a backup to a temporary archive, deleted when the command ends, and returns its location."""
    # Only the archive needs pyarrow.
    from cli.archive.storage import Storage
    from cli.format1.converted_archive import write_converted_archive
    from cli.format1.converted_history import convert_history
    from cli.format1.old_backup import OldBackup

    backup = OldBackup(folder)
    click.echo(f"{folder} is a backup of format 1: reading a converted copy. Digests begin anew.", err=True)
    location = context.find_root().with_resource(TemporaryDirectory(prefix="garant-"))
    write_converted_archive(convert_history(backup), Storage(location), backup.began_at, lambda _: None)
    return location
