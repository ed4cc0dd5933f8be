"""Decides how much of a dump is encrypted, and refuses to send a dump to another machine in plain text."""

from __future__ import annotations

from pathlib import Path

from cli.backup.dumps import Dump
from cli.backup.target import LAST_DUMPS, BackupRefused
from garant.client.support.backups import Encryption
from shared.security import backup_passphrase

PLAIN_TEXT_ADVICE = (
    "Whoever can read a backup without a passphrase can read all tickets, emails and invoices. Set "
    "GARANT_BACKUP_PASSPHRASE, and keep a copy elsewhere. To do without, set GARANT_BACKUP_UNENCRYPTED=true."
)


def choose_encryption(
    home: Path, passphrase: str, last: Dump | None, leaves_disk: bool, *, accepts_none: bool
) -> Encryption:
    """Returns what the next dump encrypts. `last` is the target's newest dump, if any.

    Raises BackupRefused if there is no passphrase for a bucket or another disk (`leaves_disk`),
    unless the operator `accepts_none`. So that an upgrade stops no backups, a target is also exempt
    if its last dump has format 1, or was itself written under this exemption.
    """
    if not backup_passphrase.is_confirmed(home):
        is_upgraded = last is not None or (home / LAST_DUMPS).exists()
        if is_upgraded and passphrase:
            backup_passphrase.await_confirmation(home, passphrase)
            return "secrets"
        if not is_upgraded or (last and last.format == 1 and not last.salt):  # it has no earlier passphrase
            backup_passphrase.confirm(home)
    if passphrase:
        return "all"
    if leaves_disk and not accepts_none and not (last and (last.format == 1 or last.is_exempt)):
        raise BackupRefused(f"This backup would leave Garant's disk unencrypted. {PLAIN_TEXT_ADVICE}")
    if last and last.salt:  # the passphrase was removed
        backup_passphrase.stop_waiting(home)
    return "declined" if accepts_none else "none"
