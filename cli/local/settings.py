"""Settings of `garant up` (`GARANT_...`)."""

from __future__ import annotations

from pathlib import Path

from pydantic import Field
from pydantic_settings import SettingsConfigDict

from shared.settings import Settings


class ImageSettings(Settings):
    """Tells whether Garant runs in a Compose container. It can be read even if other settings are invalid."""

    model_config = SettingsConfigDict(env_prefix="GARANT_", extra="ignore", env_ignore_empty=True)

    in_compose: bool = False
    """Whether Garant runs under compose.yaml, where commands are run and settings are stored differently. The
    container image sets this."""


class BrokerSettings(ImageSettings):
    """The settings that commands need to find Kafka. They can be read even if other ports are invalid."""

    broker_port: int = Field(default=29092, ge=1, le=65_535)
    """The port of the Kafka that Garant starts itself."""


class LocalSettings(BrokerSettings):
    """The ports and options of `garant up`. The services read their ports from the same variables."""

    sla_port: int = Field(default=28082, ge=1, le=65_535)
    billing_port: int = Field(default=28083, ge=1, le=65_535)
    support_port: int = Field(default=28084, ge=1, le=65_535)
    console_port: int = Field(default=28085, ge=1, le=65_535)
    """The port of the console, where staff do their work."""
    portal_port: int = Field(default=28086, ge=1, le=65_535)
    """The port of the portal, where customers see their own figures."""
    portal_public_url: str = ""
    """The portal's URL for customers, if they reach it from other machines."""
    status_port: int = Field(default=28087, ge=1, le=65_535)
    """The port of the public status page."""
    status_api_port: int = Field(default=28088, ge=1, le=65_535)
    """The port of the API with which staff write on the status page."""
    receiver_port: int = Field(default=28079, ge=1, le=65_535)
    """The port of the receiver, to which agents and other monitors report."""
    public_apart: bool = False
    """Does not start the portal, the receiver and the public status page: other Unix users run those."""
    services_apart: bool = False
    """Runs each service in its own process even with `garant up --empty`. The demo always does so."""
    backup_apart: bool = False
    """Starts no hourly backups: a timer or a crontab does that."""
    status_origin_port: int | None = Field(default=None, ge=1, le=65_535)
    probe_port: int = Field(default=28091, ge=1, le=65_000)
    """The port of the first agent; the others have the ports after it."""
    empty: bool = False
    """The same as `garant up --empty`."""
    probes: Path | None = None
    """The agents' configuration file. Without it, they probe the demo application."""

    cache: Path = Path("~/.cache/garant")
    """Downloads are kept here, for all installations of this user."""
    maven_url: str = "https://repo1.maven.org/maven2"

    @property
    def origin_port(self) -> int:
        """The port from which the status page's public process fetches the pages, with `public_apart`."""
        return self.status_origin_port or 28089
