"""The settings of the status page (`GARANT_STATUS_...`), its database and its tokens."""

from __future__ import annotations

from pathlib import Path
from typing import Literal

from pydantic import Field, SecretStr, field_validator
from pydantic_settings import SettingsConfigDict

from garant.client.tokens import Token
from garant.time import MINUTE
from shared.database import DatabaseConfig
from shared.settings import ServiceSettings, check_web_address

TOKEN = Token("status", "GARANT_STATUS_TOKEN")
SUPPORT_TOKEN = Token("support", "GARANT_STATUS_SUPPORT_TOKEN")
"""The token with which the status service calls the support service, which sends its emails."""
DATABASE = DatabaseConfig(
    "status",
    "GARANT_STATUS_DATABASE_URL",
    Path(__file__).parent / "migrations",
    "its incidents and subscribers",
)


class StatusSettings(ServiceSettings):
    """The status service's settings, read from the `GARANT_STATUS_...` environment variables."""

    model_config = SettingsConfigDict(env_prefix="GARANT_STATUS_", extra="ignore", env_ignore_empty=True)

    config: Path | None = None
    """The file that says what is public. None means the demo's file, `example.yaml`."""
    folder: Path | None = None
    """The folder that the pages are written to and served from. None means `GARANT_HOME/status`."""
    port: int = Field(default=28087, ge=1, le=65_535)
    """The port of the public pages."""
    public_url: str = ""
    """The public URL of the status page, unless the configuration file sets one."""
    api_host: str = "127.0.0.1"
    api_port: int = Field(default=28088, ge=1, le=65_535)
    """The port of the staff's API, health and metrics. It must not be public."""
    origin_port: int | None = Field(default=None, ge=1, le=65_535)
    """The port on `api_host` at which `garant run status-public` reaches this service. If None, the service
    starts the public process itself."""
    silent_after_minutes: float = Field(default=90.0, ge=1)
    """After this many minutes without a report, the page says that the current state is unknown. Targets that
    are up report once an hour."""
    save_every_s: float = Field(default=5.0, gt=0)
    """How often a snapshot is saved, so that the next start need not read all events again."""
    support_url: str = "http://127.0.0.1:28084"
    """The URL of the support service, which writes and sends the emails."""
    support_token: SecretStr = SecretStr("")
    console_url: str = ""
    """The console's URL, for the links in alerts to webhooks. If empty, those alerts have no links."""
    receiver_url: str = ""
    """The receiver's URL for agents and monitors, including `/receiver`. If empty, the receiver is off."""
    gather_s: float = Field(default=5.0, ge=0)
    """How long changes are collected, so that subscribers get one notification for all of them."""
    webhook_allow_http: bool = False
    """Whether webhooks may have http:// addresses."""
    webhook_allow_private: bool = False
    """Whether webhooks may have private and loopback addresses."""
    webhook_private_hosts: str = Field(default="", pattern=r"^[A-Za-z0-9._:, -]*$")
    """Comma-separated hosts that may have private or loopback addresses without `webhook_allow_private`."""
    webhook_ca_file: Path | None = None
    """Certificates that webhooks trust instead of the system's."""
    signing_key_file: Path | None = None
    """The private key that signs evidence. None: the service creates one, and keeps it in its database."""
    condition_alerts: Literal["all", "without-rule", "none"] = "all"
    """Which system problems go to email and chat. `without-rule`: those that no Prometheus rule covers."""
    conditions_every_s: float = Field(default=60.0, gt=0, le=100)
    """How often the services are asked for their conditions, and the heartbeat is sent."""
    also_watch: str = Field(default="", pattern=r"^([a-z-]+=https?://[^\s,]+,?)*$")
    """More processes to poll for system problems, separated by commas, like `probe=http://host:28091`."""
    heartbeat_url: SecretStr = SecretStr("")
    """An outside monitor's URL. It is called regularly, unless probes, projections or emails are failing."""

    _check_addresses = field_validator("public_url", "url", "support_url", "console_url", "receiver_url")(
        check_web_address
    )

    @field_validator("heartbeat_url")
    @classmethod
    def _check_heartbeat_url(cls, url: SecretStr) -> SecretStr:
        check_web_address(url.get_secret_value())
        return url

    @property
    def also_watched(self) -> list[tuple[str, str]]:
        """The names and URLs in `also_watch`."""
        entries = (one.partition("=") for one in self.also_watch.split(",") if one)
        return [(name, url.rstrip("/")) for name, _, url in entries]

    @property
    def silent_after_ms(self) -> int:
        return int(self.silent_after_minutes * MINUTE)

    @property
    def private_hosts(self) -> frozenset[str]:
        """The host names in `webhook_private_hosts`, in lower case."""
        return frozenset(self.webhook_private_hosts.lower().replace(",", " ").split())

    def folder_path(self, home: Path) -> Path:
        return self.folder or home / "status"

    def snapshot_path(self, home: Path) -> Path:
        """Where the projection is saved between runs."""
        return home / "status.snapshot"
