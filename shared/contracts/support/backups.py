"""When the installation was last backed up, and what staff must review after a restore."""

from __future__ import annotations

from types import NoneType

from shared.contracts.answer import Answer, Field
from shared.contracts.endpoint import Endpoint
from shared.contracts.fields import Time


class BackupState(Answer):
    backed_up_at: Time | None = Field(description="When `garant backup` last succeeded; null: never")


GET_BACKUPS = Endpoint("GET", "/backups", BackupState)
REPORT_BACKUP = Endpoint("POST", "/backups", NoneType)
"""Records that a backup has just succeeded. It takes no body."""
