"""The settings of a probe agent that reports over HTTPS instead of publishing to Kafka."""

from __future__ import annotations

from pydantic import SecretStr
from pydantic_settings import SettingsConfigDict

from shared.settings import Settings


class AgentSettings(Settings):
    """The `GARANT_AGENT_...` environment variables. Only the agent's installer reads `url` and `service`."""

    model_config = SettingsConfigDict(env_prefix="GARANT_AGENT_", extra="ignore", env_ignore_empty=True)

    token: SecretStr = SecretStr("")
    url: str = ""
    service: str = "yes"
