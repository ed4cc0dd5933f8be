"""Settings of the SLA service."""

from __future__ import annotations

from pydantic import Field
from pydantic_settings import SettingsConfigDict

from shared.settings import Settings


class SlaSettings(Settings):
    """Environment variables `GARANT_SLA_...`."""

    model_config = SettingsConfigDict(env_prefix="GARANT_SLA_", extra="ignore")

    host: str = "127.0.0.1"
    port: int = Field(default=28082, ge=1, le=65_535)
    url: str = ""
    """The URL at which the console reaches the service. If empty, it is this machine, on `port`."""
    uptime_snapshot_every_s: float = Field(default=2.0, gt=0)
    snapshot_every_s: float = Field(default=60.0, gt=0)
    checkpoints: bool = True
    """Whether the service writes checkpoints, from which `garant explain` can start its replay."""
    instance: str = Field(default="", max_length=200, pattern="^[A-Za-z0-9._-]*$")
    """A unique name for this instance, with which it gets its partitions back at once after a restart."""
