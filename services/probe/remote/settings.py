"""The settings of an agent over HTTPS."""

from __future__ import annotations

from pydantic import SecretStr
from pydantic_settings import SettingsConfigDict

from shared.settings import Settings


class AgentSettings(Settings):
    """The variables of an agent over HTTPS. Only its installer reads `url` and `service`."""

    model_config = SettingsConfigDict(env_prefix="GARANT_AGENT_", extra="ignore", env_ignore_empty=True)

    token: SecretStr = SecretStr("")
    url: str = ""
    service: str = "yes"
