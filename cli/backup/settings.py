"""Settings of backups (`GARANT_BACKUP_...`)."""

from __future__ import annotations

from pathlib import Path

from pydantic import PositiveInt, SecretStr

from shared.settings import Settings, SettingsInvalid
from shared.user_input.yaml_text import read_file


class BackupSettings(Settings, env_prefix="GARANT_BACKUP_", env_ignore_empty=True):
    target: str = ""
    keep: PositiveInt = 14
    passphrase: SecretStr = SecretStr("")
    passphrase_file: Path | None = None

    def read_passphrase(self) -> str:
        text, file = self.passphrase.get_secret_value().strip(), self.passphrase_file
        if not text and file and not (text := read_file(file).strip()):
            raise SettingsInvalid(f"{file} is empty: write the backup's passphrase into it.")
        return text
