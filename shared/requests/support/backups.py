"""The bodies with which a service reports its restored database, and an admin the backups' passphrase."""

from __future__ import annotations

from typing import Literal

from pydantic import Field

from shared.requests.request_body import RequestBody


class RestoreReport(RequestBody):
    database: Literal["billing", "status", "support"]
    restored_at: int = Field(gt=0, lt=2**63, description="When the restore was noticed (ms)")
    since: int = Field(ge=0, lt=2**63, description="The time of the dump's last change (ms); 0: none")
    is_kafka_intact: bool = Field(
        default=False, description="Whether Kafka still had the service's list of leavers"
    )


class TypedPassphrase(RequestBody):
    passphrase: str = Field(max_length=1_000, repr=False)
