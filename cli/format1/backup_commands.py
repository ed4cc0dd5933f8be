"""The old commands `garant backup check` and `restore`, which accept format 1 backups and archives."""

from __future__ import annotations

from pathlib import Path

import click

from cli.archive import command as archive
from cli.format1.backup_folder import is_old_backup
from cli.format1.locations import convert_backup

_cut_option = click.option("--cut", help="A cut of a backup of format 1; by default the newest.")


@click.command()
@click.argument("folder")
@_cut_option
@click.pass_context
def check(context: click.Context, folder: str, cut: str | None) -> None:
    """Check that a backup is complete and undamaged, by reading every file and record."""
    context.invoke(archive.verify, location=_find_archive(context, folder, cut), records=True)


@click.command()
@click.argument("folder")
@_cut_option
@click.pass_context
def restore(context: click.Context, folder: str, cut: str | None) -> None:
    """Restore a backup to a Kafka broker that has no topics yet."""
    context.invoke(archive.restore, location=_find_archive(context, folder, cut))


def _find_archive(context: click.Context, folder: str, cut: str | None) -> str:
    return convert_backup(context, Path(folder), cut) if cut or is_old_backup(folder) else folder
