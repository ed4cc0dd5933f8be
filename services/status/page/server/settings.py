"""The settings of `garant run status-public`. They contain no secrets."""

from __future__ import annotations

from pydantic import Field, field_validator
from pydantic_settings import SettingsConfigDict

from shared.settings import Settings, check_web_address


class PublicSettings(Settings):
    """The public process's settings. `host`, `port` and `public_url` are as for `garant run status`."""

    model_config = SettingsConfigDict(env_prefix="GARANT_STATUS_", extra="ignore", env_ignore_empty=True)

    host: str = "127.0.0.1"
    port: int = Field(default=28087, ge=1, le=65_535)
    public_url: str = ""
    health_host: str = "127.0.0.1"
    health_port: int = Field(default=28090, ge=1, le=65_535)

    _check_address = field_validator("public_url")(check_web_address)

    @property
    def secure(self) -> bool:
        """Whether the public URL begins with https://."""
        return self.public_url.startswith("https://")
