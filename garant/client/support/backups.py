"""Support's endpoints for the time of the last backup, and for the review that staff must do after a
restore."""

from __future__ import annotations

from types import NoneType
from typing import Literal

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time

Encryption = Literal["none", "declined", "secrets", "all"]


class RestoreReview(Answer):
    since: Time | None = Field(
        description="When the restored database dump was made or, if that is unknown, the time of the last "
        "change in the dump"
    )
    is_portal_paused: bool = Field(
        description="Whether customers get no sign-in links until the review is confirmed."
    )
    tickets: list[str] = Field(
        description="The tickets that have events on Kafka which are missing from the restored database"
    )
    signed_in: list[str] = Field(description="Contacts who have signed in since the restore")
    databases: list[str] = Field(
        default=["billing", "status", "support"],
        description="The services whose databases were restored. Staff's sign-in links are paused if the "
        "support service is among them",
    )
    is_kafka_intact: bool = Field(
        default=False,
        description="Whether Kafka is known to have lost nothing, so that erasures, unsubscriptions and "
        "opt-outs were repeated automatically",
    )
    waiting_emails: int = Field(
        default=0, description="The number of bulk emails from before the restore that await the review"
    )


class BackupState(Answer):
    backed_up_at: Time | None = Field(description="When `garant backup` last succeeded, or null if never")
    every_hours: int | None = Field(
        default=None,
        description="The hours between scheduled backups, or null if unknown. Above 1 if backups are slow",
    )
    is_elsewhere: bool | None = Field(
        default=None,
        description="Whether the hourly backups go to a bucket or a network share, or null if unknown",
    )
    encryption: Encryption | None = Field(
        default=None,
        description="What the last hourly backup encrypted, or null if unknown. `declined` means "
        "nothing, on purpose",
    )
    awaits_passphrase: bool = Field(
        default=False,
        description="Whether backups encrypt only their secrets until an admin types the passphrase again",
    )
    review: RestoreReview | None = Field(
        description="The items that staff must review after a restore. Null unless a restore awaits "
        "confirmation"
    )


GET_BACKUPS = Endpoint("GET", "/backups", BackupState)
CONFIRM_REVIEW = Endpoint("DELETE", "/backups/review", NoneType)
REPORT_RESTORE = Endpoint("POST", "/backups/review", NoneType)
"""Tells support that a service's database was restored, which opens the review that staff must do."""
REPORT_BACKUP = Endpoint("POST", "/backups", NoneType)
"""Records that a backup has just succeeded. A scheduled backup also sends its interval, `every_hours`, and a
backup to the usual target sends `is_elsewhere` and `encryption`."""
REPORT_BACKUP_FAILURE = Endpoint("POST", "/backups/failure", NoneType)
"""Records that a backup has just failed. The request body has a `reason` of at most 1,000 characters."""
CONFIRM_PASSPHRASE = Endpoint("POST", "/backups/passphrase", NoneType)
"""Lets backups encrypt whole dumps, if the `passphrase` in the request body is theirs."""
