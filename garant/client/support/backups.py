"""Support's endpoints for the time of the last backup, and for the review that staff must do after a
restore."""

from __future__ import annotations

from types import NoneType

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time


class RestoreReview(Answer):
    since: Time | None = Field(
        description="When the restored database dump was made or, if that is unknown, the time of the last "
        "change in the dump"
    )
    is_portal_paused: bool = Field(
        description="Whether customers get no sign-in links until the review is confirmed. Staff never get "
        "sign-in links during a review"
    )
    tickets: list[str] = Field(
        description="The tickets that have events on Kafka which are missing from the restored database"
    )
    signed_in: list[str] = Field(description="Contacts who have signed in since the restore")


class BackupState(Answer):
    backed_up_at: Time | None = Field(description="When `garant backup` last succeeded; null: never")
    review: RestoreReview | None = Field(
        description="The items that staff must review after a restore. Null unless a restore awaits "
        "confirmation"
    )


GET_BACKUPS = Endpoint("GET", "/backups", BackupState)
CONFIRM_REVIEW = Endpoint("DELETE", "/backups/review", NoneType)
REPORT_BACKUP = Endpoint("POST", "/backups", NoneType)
"""Records that a backup has just succeeded. It takes no body."""
REPORT_BACKUP_FAILURE = Endpoint("POST", "/backups/failure", NoneType)
"""Records that a backup has just failed. Its body has the `reason`, of 1,000 characters at most."""
