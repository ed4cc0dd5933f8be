"""Where the demonstration runs (`GARANT_DEMO_...`): on this machine, or in a trial on Kubernetes."""

from __future__ import annotations

from pathlib import Path

from pydantic import Field, SecretStr
from pydantic_settings import SettingsConfigDict

from cli.local.ports import HOST
from garant.home import home_folder
from shared.settings import Settings


class DemoSettings(Settings):
    """Billing, support and Kafka are named by their own settings."""

    model_config = SettingsConfigDict(env_prefix="GARANT_DEMO_", extra="ignore", env_ignore_empty=True)

    history: bool = True
    """Whether a new `garant up` starts with 90 days of made-up customers, tickets and outages."""
    http_port: int = Field(default=28080, ge=1, le=65_535)
    """Where the demo application answers over HTTP."""
    tcp_port: int = Field(default=28081, ge=1, le=65_535)
    """Where it answers over TCP."""
    sla_url: str = ""
    """Where the SLA service answers; empty: on this machine at GARANT_SLA_PORT."""
    page: str = ""
    """Where the status page is; empty: on this machine at GARANT_STATUS_PORT."""
    mail_host: str = HOST
    smtp_port: int = Field(default=28025, ge=1, le=65_535)
    imap_port: int = Field(default=28143, ge=1, le=65_535)
    mail_password: SecretStr = SecretStr("")
    """The password of every mailbox; empty: the one in GARANT_HOME/mail.token."""


def unfinished_flag() -> Path:
    """The demonstration has only a part of its history while this file exists."""
    return home_folder().absolute() / "demo-is-unfinished"
