"""The settings of the receiver (`GARANT_RECEIVER_...`)."""

from __future__ import annotations

from pydantic import Field
from pydantic_settings import SettingsConfigDict

from shared.settings import Settings


class ReceiverSettings(Settings):
    """Where the receiver listens. A proxy in front of it provides TLS."""

    model_config = SettingsConfigDict(env_prefix="GARANT_RECEIVER_", extra="ignore", env_ignore_empty=True)

    host: str = "127.0.0.1"
    port: int = Field(default=28079, ge=1, le=65_535)
