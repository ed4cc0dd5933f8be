"""The demo's settings (`GARANT_DEMO_...`), for this machine or a trial installation on Kubernetes."""

from __future__ import annotations

from pathlib import Path

from pydantic import Field, SecretStr
from pydantic_settings import SettingsConfigDict

from cli.local.ports import HOST
from garant.home import home_folder
from shared.settings import Settings


class DemoSettings(Settings):
    """The demo's variables, `GARANT_DEMO_...`. Billing, support and Kafka have their own settings."""

    model_config = SettingsConfigDict(env_prefix="GARANT_DEMO_", extra="ignore", env_ignore_empty=True)

    history: bool = True
    """Whether a new `garant up` starts with 90 days of made-up customers, tickets and outages."""
    http_port: int = Field(default=28080, ge=1, le=65_535)
    """The demo application's HTTP port."""
    tcp_port: int = Field(default=28081, ge=1, le=65_535)
    """The demo application's TCP port."""
    sla_url: str = ""
    """The SLA service's URL. If empty, GARANT_SLA_PORT on this machine is used."""
    page: str = ""
    """The status page's URL. If empty, GARANT_STATUS_PORT on this machine is used."""
    mail_host: str = HOST
    smtp_port: int = Field(default=28025, ge=1, le=65_535)
    imap_port: int = Field(default=28143, ge=1, le=65_535)
    mail_password: SecretStr = SecretStr("")
    """The password of the built-in mailboxes. If empty, it is read from GARANT_HOME/mail.token."""


def unfinished_flag() -> Path:
    """Returns the path of the file that exists while the demo's history is incomplete."""
    return home_folder().absolute() / "demo-is-unfinished"
