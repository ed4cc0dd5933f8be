"""The settings of the portal (`GARANT_PORTAL_...`)."""

from __future__ import annotations

from pydantic import Field, SecretStr, field_validator
from pydantic_settings import SettingsConfigDict

from shared.settings import Settings, check_web_address


class PortalSettings(Settings):
    """The portal's settings. If `token` is empty, the token in `GARANT_HOME/portal.token` is used."""

    model_config = SettingsConfigDict(env_prefix="GARANT_PORTAL_", extra="ignore", env_ignore_empty=True)

    host: str = "127.0.0.1"
    port: int = Field(default=28086, ge=1, le=65_535)
    public_url: str = ""
    """The portal's URL for customers, such as https://my.example.com. Empty means this machine at `port`."""
    token: SecretStr = SecretStr("")
    console_url: str = ""
    """The console's URL, to which the portal forwards credit links. Empty means this machine."""

    _check_addresses = field_validator("public_url", "console_url")(check_web_address)

    @property
    def secure(self) -> bool:
        """Whether browsers reach the portal over https only."""
        return self.public_url.startswith("https://")
