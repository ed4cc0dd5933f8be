"""The programs that `garant up` runs beside Kafka."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from getpass import getuser
from pathlib import Path
from socket import gethostname
from zlib import crc32

import click
from msgspec.structs import replace
from rich.console import Console

from cli.local.demo.settings import DemoSettings
from cli.local.empty.installation import DEMO_PROBES_NAME, own_file
from cli.local.mail_server import (
    AUTHSERV_ID,
    CUSTOMER,
    PASSWORD,
    STAFF,
    SUPPORT,
    fetch_mail_server,
    mail_command,
    mail_environment,
)
from cli.local.ports import HOST
from cli.local.settings import LocalSettings
from cli.local.supervisor import Program
from garant.errors import OperatorError
from services.probe.configuration.agents_file import load
from services.status.page.content.config import load as load_page
from services.status.page.server.settings import PublicSettings
from shared.security.tokens import service_token
from shared.settings import RECEIVER_MARKER, KafkaSettings
from shared.user_input.last_good import last_good
from shared.user_input.yaml_text import ConfigurationInvalid

DEMO_PROBES = Path(__file__).parent / "demo" / "probes.yaml"
DEMO_SELLER = Path(__file__).parent / "demo" / "seller.yaml"
"""The file that describes the seller on the demo's invoices."""
_SELLER = {"GARANT_BILLING_SELLER_FILE": str(DEMO_SELLER)}
_ALONE = {"GARANT_KAFKA_SLA_HEARTBEAT_S": "2.5"}
"""A slower Kafka heartbeat for the SLA service, since no other instance waits to take over its partitions."""
_LOW_LIMIT = {"GARANT_BILLING_CREDIT_LIMIT_PER_ACCOUNT_DAY": "100.00"}
"""A credit limit low enough that billing holds one of the demo's credits for somebody to release."""


class ProbesInvalid(OperatorError):
    """The probe configuration has mistakes; the message has each of them."""


def mail_server(home: Path, demo: DemoSettings, console: Console, *, record: bool = True) -> Program | None:
    """Returns the demo's mail server program, or None if support has its own mailbox or relay configured."""
    if any(os.environ.get(f"GARANT_SUPPORT_{name}") for name in ("IMAP_HOST", "SMTP_HOST", "MAIL_PROVIDER")):
        return None
    password = service_token(PASSWORD, demo.mail_password, home)
    return Program(
        "mail",
        tuple(mail_command(fetch_mail_server(console, record=record), demo.smtp_port, demo.imap_port)),
        {demo.smtp_port: "GARANT_DEMO_SMTP_PORT", demo.imap_port: "GARANT_DEMO_IMAP_PORT"},
        env=mail_environment(dict.fromkeys((SUPPORT, STAFF, CUSTOMER), password)),
    )


def garant_programs(
    home: Path, settings: LocalSettings, demo: DemoSettings, *, own_mail: bool, empty: bool = False
) -> list[Program]:
    """Returns the programs for every service, the agents and the demo application, and writes their
    configurations to `home`. Variables already in the environment take priority. `own_mail` means that the
    demo's mail server runs. `empty` leaves out the whole demonstration. Raises ProbesInvalid."""
    if settings.probes:
        probes = settings.probes.absolute()
    else:
        probes = own_file(home, "probes.yaml") if empty else _write_demo_probes(home, demo)
    try:
        if empty and not settings.probes:
            probes = _last_good(probes, load, home)
        locations = load(probes).locations
    except ConfigurationInvalid as mistakes:
        raise ProbesInvalid(f"{probes} cannot be used:\n{mistakes}") from mistakes
    agents = range(settings.probe_port, settings.probe_port + len(locations))
    where = [word for location in locations for word in ("--location", location)]
    demo_ports = {demo.http_port: "GARANT_DEMO_HTTP_PORT", demo.tcp_port: "GARANT_DEMO_TCP_PORT"}
    support = {"GARANT_SUPPORT_CONSOLE_URL": f"http://{HOST}:{settings.console_port}"}
    if own_mail:
        support |= _mail_environment(home, demo)
    console = {"GARANT_CONSOLE_LOCAL_STAFF": _login()} if empty else {}
    if own_mail or settings.portal_public_url:  # real customers must get no links to this machine
        support["GARANT_SUPPORT_PORTAL_URL"] = console["GARANT_CONSOLE_PORTAL_URL"] = portal_url(settings)
    billing = {
        "GARANT_BILLING_SUPPORT_URL": f"http://{HOST}:{settings.support_port}",
        "GARANT_BILLING_STATUS_URL": f"http://{HOST}:{settings.status_api_port}",
    }
    sla = {"GARANT_SLA_INSTANCE": _instance(home)} | _ALONE
    if empty:
        sla["GARANT_SLA_UPTIME_SNAPSHOT_EVERY_S"] = "30"
        relay = os.environ.get("GARANT_SUPPORT_SMTP_HOST", os.environ.get("GARANT_SUPPORT_MAIL_PROVIDER"))
        if not (os.environ.get("GARANT_SUPPORT_ADDRESS") and relay):
            # Support would email invoices from its made-up address.
            billing["GARANT_BILLING_EMAIL_INVOICES"] = "false"
    elif demo.history and settings.probes is None and own_mail:
        # With a real relay, real customers could get invoices with the made-up seller's bank account.
        billing |= _SELLER | {"GARANT_BILLING_CLOCK_JUMP_HOURS": "0"}  # a demo is often stopped for days
        if "bootstrap" not in KafkaSettings().model_fields_set:
            billing |= _LOW_LIMIT
    pages = {settings.status_port: "GARANT_STATUS_PORT"}
    if settings.public_apart:
        pages = {settings.origin_port: "GARANT_STATUS_ORIGIN_PORT"}
    others = [("probe", port) for port in agents]
    others += [("console", settings.console_port), ("portal", settings.portal_port)]
    others.append(("receiver", settings.receiver_port))
    if settings.public_apart:
        others.append(("status-page", PublicSettings().health_port))
    watched = {"GARANT_STATUS_ALSO_WATCH": ",".join(f"{name}=http://{HOST}:{port}" for name, port in others)}
    receiver = replace(_service("receiver", settings.receiver_port), after=home / RECEIVER_MARKER)
    return [
        *([] if empty else [Program("demo", ("garant", "demo", "serve"), demo_ports)]),
        _service("sla", settings.sla_port, sla),
        _service("billing", settings.billing_port, billing),
        _service("support", settings.support_port, support),
        Program(
            "status",
            ("garant", "run", "status"),
            {**pages, settings.status_api_port: "GARANT_STATUS_API_PORT"},
            f"http://{HOST}:{settings.status_api_port}/ready",
            _unless_set(_status_environment(home, settings, empty=empty) | watched),
        ),
        _service("console", settings.console_port, console),
        *([] if settings.public_apart else [_service("portal", settings.portal_port), receiver]),
        Program(
            "probe",
            ("garant", "run", "probe", "--config", str(probes), "--port", str(settings.probe_port), *where),
            dict.fromkeys(agents, "GARANT_PROBE_PORT"),
            f"http://{HOST}:{settings.probe_port}/ready",
        ),
    ]


def portal_url(settings: LocalSettings) -> str:
    """Returns the portal's URL for customers, without a trailing slash."""
    return settings.portal_public_url.rstrip("/") or f"http://{HOST}:{settings.portal_port}"


def demo_history(home: Path, demo: DemoSettings) -> Program:
    """Returns the one-off program that creates the demo's history. Start it once the services are ready."""
    env = _unless_set(_mail_environment(home, demo) | _SELLER)
    return Program("history", ("garant", "demo", "history"), env=env, once=True)


def _last_good(path: Path, read: Callable[[Path], object], home: Path) -> Path:
    usable, mistakes = last_good(path, read, home)
    if mistakes:
        click.echo(
            "\n".join([f"warning: the last good version of {path} stays in use.", *mistakes]), err=True
        )
    return usable


def _unless_set(env: Mapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in env.items() if not os.environ.get(name)}


def _service(name: str, port: int, env: Mapping[str, str] | None = None) -> Program:
    ports = {port: f"GARANT_{name.upper()}_PORT"}
    return Program(
        name, ("garant", "run", name), ports, f"http://{HOST}:{port}/ready", _unless_set(env or {})
    )


def _login() -> str:
    """Returns the staff id under which commands record this user's work: the login name, with "-" for any
    character that an id cannot have."""
    try:
        return re.sub(r"[^\w.@-]", "-", getuser(), flags=re.ASCII)
    except OSError, KeyError:  # a container's user may have no name
        return "admin"


def _instance(home: Path) -> str:
    """Returns the name of the SLA service's instance. It is the same at each start, and differs by folder and
    machine."""
    return f"up-{crc32(f'{gethostname()} {home.resolve()}'.encode()):08x}"


def _mail_environment(home: Path, demo: DemoSettings) -> dict[str, str]:
    """Returns the settings with which support uses the mail server."""
    password = service_token(PASSWORD, demo.mail_password, home)
    values = {
        "ADDRESS": SUPPORT,
        "IMAP_HOST": HOST,
        "IMAP_PORT": demo.imap_port,
        "IMAP_PASSWORD": password,
        "IMAP_TLS": "none",
        "SMTP_HOST": HOST,
        "SMTP_PORT": demo.smtp_port,
        "SMTP_USER": SUPPORT,
        "SMTP_PASSWORD": password,
        "AUTHSERV_ID": AUTHSERV_ID,
        "AUTH_RESULTS_BELOW_RECEIVED": "true",
        "STAFF": STAFF,
        "PORTAL_TICKETS": "true",
        "STAFF_LANGUAGE": "en",
    }
    return {f"GARANT_SUPPORT_{name}": str(value) for name, value in values.items()}


def _status_environment(home: Path, settings: LocalSettings, *, empty: bool) -> dict[str, str]:
    # Only a proxy serves the page over HTTPS, and that proxy also passes /receiver on.
    public = os.environ.get("GARANT_STATUS_PUBLIC_URL", "").rstrip("/")
    receiver = public if public.startswith("https://") else f"http://{HOST}:{settings.receiver_port}"
    env = {
        "GARANT_STATUS_RECEIVER_URL": f"{receiver}/receiver",
        "GARANT_STATUS_SUPPORT_URL": f"http://{HOST}:{settings.support_port}",
        "GARANT_STATUS_PUBLIC_URL": f"http://{HOST}:{settings.status_port}",
        "GARANT_STATUS_CONSOLE_URL": os.environ.get("GARANT_SUPPORT_CONSOLE_URL")
        or f"http://{HOST}:{settings.console_port}",
    }
    if settings.public_apart:
        env["GARANT_STATUS_ORIGIN_PORT"] = str(settings.origin_port)
    _adopt_generated_page(home, settings)
    if settings.probes or empty:
        env["GARANT_STATUS_CONFIG"] = str(own_file(home, "status.yaml"))
    if page := os.environ.get("GARANT_STATUS_CONFIG") or env.get("GARANT_STATUS_CONFIG"):
        with suppress(ConfigurationInvalid):  # the service reports this itself, and the others can run
            _last_good(Path(page), load_page, home)
    return env


def _adopt_generated_page(home: Path, settings: LocalSettings) -> None:
    """Turns the page that releases up to 0.6.0 generated from GARANT_PROBES into the user's status.yaml, so
    that a page that is public keeps its components. A generated page that nobody saw is deleted."""
    generated, own = home / "status-page.yaml", home / "status.yaml"
    named = os.environ.get("GARANT_STATUS_CONFIG")
    if not generated.exists() or (named and Path(named).resolve() == generated.resolve()):
        return
    if named or not settings.probes:
        generated.unlink()
        return
    if own.exists():
        own.rename(home / "status.yaml.unused")
    generated.rename(own)


def _write_demo_probes(home: Path, demo: DemoSettings) -> Path:
    """Writes the agents' configuration for the demo application, with its ports."""
    usual, text = DemoSettings.model_fields, DEMO_PROBES.read_text()
    for name, port in (("http_port", demo.http_port), ("tcp_port", demo.tcp_port)):
        text = text.replace(f"port: {usual[name].default}", f"port: {port}")
    path = home / DEMO_PROBES_NAME
    path.write_text(text)
    return path
