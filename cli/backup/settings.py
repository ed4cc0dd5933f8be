"""Settings of backups (`GARANT_BACKUP_...`)."""

from __future__ import annotations

from pathlib import Path

from pydantic import PositiveInt, SecretStr

from garant.home import home_folder
from shared.settings import Settings, SettingsInvalid
from shared.user_input.yaml_text import read_file


def find_local_folder() -> Path:
    """Returns the folder beside the data that takes the backups while GARANT_BACKUP_TARGET is empty."""
    return (home_folder() / "local-backups").resolve()


def is_local_folder(location: str) -> bool:
    return location == str(find_local_folder())


class BackupSettings(Settings, env_prefix="GARANT_BACKUP_", env_ignore_empty=True):
    target: str = ""
    keep: PositiveInt = 14
    unencrypted: bool = False
    """Accepts backups to another machine without a passphrase."""
    passphrase: SecretStr = SecretStr("")
    passphrase_file: Path | None = None

    @property
    def usual_target(self) -> str:
        """Where the hourly backups go."""
        return self.target or str(find_local_folder())

    def read_passphrase(self) -> str:
        text, file = self.passphrase.get_secret_value().strip(), self.passphrase_file
        if not text and file and not (text := read_file(file).strip()):
            raise SettingsInvalid(f"{file} is empty: write the backup's passphrase into it.")
        return text
