"""The files that `garant server` writes, from the templates in `files`."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from jinja2 import Environment, FileSystemLoader, StrictUndefined

from cli.local.broker_logins import RECEIVER_PASSWORD
from cli.local.ports import HOST
from cli.local.settings import LocalSettings
from garant.errors import OperatorError
from services.status.page.server.settings import PublicSettings
from shared.kafka.permissions import user as kafka_user
from shared.settings import RECEIVER_MARKER, KafkaSettings

HOME, CACHE = "var/lib/garant", "var/cache/garant"
_TEMPLATES = Path(__file__).with_name("files")
_FILES = (
    "etc/systemd/system/garant.service",
    "etc/systemd/system/garant-portal.service",
    "etc/systemd/system/garant-receiver.service",
    "etc/systemd/system/garant-receiver.path",
    "etc/systemd/system/garant-status-page.service",
    "etc/systemd/system/garant-backup.service",
    "etc/systemd/system/garant-backup.timer",
    "etc/caddy/garant-sites.caddy",
    "etc/caddy/garant.caddy",
    "usr/local/bin/garant",
)


def settings_template() -> bytes:
    return (_TEMPLATES / "garant.env").read_bytes()


def refuse_other_kafka() -> None:
    """Raises OperatorError if an external Kafka is configured: the receiver has no login for such a
    broker."""
    if "bootstrap" in KafkaSettings().model_fields_set:
        raise OperatorError("One server runs a Kafka of its own: remove GARANT_KAFKA_BOOTSTRAP.")


def render_files(root: Path, program: Path, user: str, addresses: Mapping[str, str]) -> dict[Path, str]:
    """Returns the text of each system file by its path, using the ports set in the environment. `addresses`
    has the public URLs of the status page, the portal and the console."""
    kafka = KafkaSettings()
    if not all(one.isalnum() or one in "._-" for one in kafka.prefix):
        raise OperatorError("GARANT_KAFKA_PREFIX may have only letters, digits, `.`, `_` and `-`.")
    local = LocalSettings()
    values = {
        "root": root,
        "home": root / HOME,
        "cache": root / CACHE,
        "program": program,
        "user": user,
        "addresses": addresses,
        "host": HOST,
        "local": local,
        "upstreams": {name: f"{HOST}:{getattr(local, f'{name}_port')}" for name in (*addresses, "receiver")},
        "health_port": PublicSettings().health_port,
        "kafka": kafka,
        "receiver_login": {"user": kafka_user(kafka, "receiver"), "file": RECEIVER_PASSWORD},
        "receiver_marker": RECEIVER_MARKER,
        "notice": "Written by `garant server`, which overwrites it.",
    }
    return {root / name: render_template(Path(name).name, values) for name in _FILES}


def render_template(name: str, values: Mapping[str, object]) -> str:
    templates = Environment(  # noqa: S701 (none of them is HTML)
        loader=FileSystemLoader(_TEMPLATES), undefined=StrictUndefined, keep_trailing_newline=True
    )
    return templates.get_template(name).render(values)
