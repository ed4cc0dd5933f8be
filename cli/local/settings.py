"""Settings of `garant up` (`GARANT_...`)."""

from __future__ import annotations

from pathlib import Path

from pydantic import Field
from pydantic_settings import SettingsConfigDict

from shared.settings import Settings


class ImageSettings(Settings):
    """What a container image says about itself. It can be read while other settings have mistakes."""

    model_config = SettingsConfigDict(env_prefix="GARANT_", extra="ignore", env_ignore_empty=True)

    in_compose: bool = False
    """Set by the image of compose.yaml, where people run commands and keep settings in another way."""


class BrokerSettings(ImageSettings):
    """What commands need to find Kafka. It can be read while other ports have mistakes."""

    broker_port: int = Field(default=29092, ge=1, le=65_535)
    """The port of the Kafka that Garant starts itself."""


class LocalSettings(BrokerSettings):
    """The services read their ports from the same variables."""

    sla_port: int = Field(default=28082, ge=1, le=65_535)
    billing_port: int = Field(default=28083, ge=1, le=65_535)
    support_port: int = Field(default=28084, ge=1, le=65_535)
    console_port: int = Field(default=28085, ge=1, le=65_535)
    """The pages on which staff do their work."""
    portal_port: int = Field(default=28086, ge=1, le=65_535)
    """The pages on which customers see their own figures."""
    portal_public_url: str = ""
    """Where customers find them, if not on this machine."""
    status_port: int = Field(default=28087, ge=1, le=65_535)
    """The public status page."""
    status_api_port: int = Field(default=28088, ge=1, le=65_535)
    """The API with which staff write on the status page."""
    receiver_port: int = Field(default=28079, ge=1, le=65_535)
    """The receiver, to which agents and other monitors report."""
    public_apart: bool = False
    """Leaves out the portal, the receiver and the status page's public process, for other users to run."""
    services_apart: bool = False
    """Gives each service of an empty installation a process of its own, as the demonstration does."""
    status_origin_port: int | None = Field(default=None, ge=1, le=65_535)
    probe_port: int = Field(default=28091, ge=1, le=65_000)
    """The port of the first agent; the others have the ports after it."""
    empty: bool = False
    """The same as `garant up --empty`."""
    probes: Path | None = None
    """What the agents probe; without it, the demo application."""

    cache: Path = Path("~/.cache/garant")
    """Downloads are kept here, for all installations of this user."""
    maven_url: str = "https://repo1.maven.org/maven2"

    @property
    def origin_port(self) -> int:
        """Where the status page's public process gets the pages, with `public_apart`."""
        return self.status_origin_port or 28089
