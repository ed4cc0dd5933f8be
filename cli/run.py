"""`garant run SERVICE`: runs a service in this process until it is stopped, as `garant up` and the images do.

Each service is imported only when it is run, so that it does not load the libraries of the others.
"""

from __future__ import annotations

import asyncio
import socket
from contextlib import AbstractContextManager
from functools import partial
from importlib import import_module
from importlib.metadata import version
from inspect import signature
from pathlib import Path
from typing import Any

import click

from cli.run_agent import agent
from shared.runtime import logs
from shared.runtime.optional_imports import hide_package
from shared.runtime.shared_process import SHARING_SERVICES, serve_together
from shared.runtime.stop_signal import stop_deadline
from shared.settings import HomeSettings, KafkaSettings
from shared.tracing import spans


@click.group("run")
@click.pass_context
def app(context: click.Context) -> None:
    """Run a service until it is stopped."""
    context.with_resource(stop_deadline())


_UNTRACED = ("console", "portal", "receiver")
_PORT = click.IntRange(1, 65_535)
_port_option = click.option("--port", type=_PORT, help="The HTTP port, instead of the one in the settings.")


def _identify(service: str, instance: str = "", *, traced: bool = True) -> None:
    """Adds the service's name, version and instance to its logs and traces. The instance is the host name by
    default, which in Kubernetes is the name of the pod."""
    instance, own_version = instance or socket.gethostname(), version("garant")
    logs.identify(f"garant-{service}", instance, own_version)
    if traced:
        spans.start_tracing(f"garant-{service}", instance, own_version)


@app.command()
@click.option(
    "--config", type=click.Path(path_type=Path), required=True, help="The same YAML file for all agents."
)
@click.option(
    "--location",
    "locations",
    multiple=True,
    required=True,
    help="The location to probe from; may be repeated.",
)
@click.option(
    "--port", type=_PORT, default=28091, show_default=True, help="Port of /live, /ready and /metrics."
)
@click.option("--host", default="127.0.0.1", show_default=True, help="The address for this port.")
def probe(config: Path, locations: tuple[str, ...], port: int, host: str) -> None:
    """Probe targets from one location."""
    from services.probe.app import serve

    _identify("probe", "+".join(locations), traced=False)
    asyncio.run(serve(config, locations, host, port))


app.add_command(agent)


def _add_service(service: str, what: str, package: str = "") -> None:
    """Adds the command that runs `service`, with `what` as its help. `package` (default:
    `services.<service>`) must have a module `app` with `serve`, and a module `settings` with the settings
    class."""
    package = package or f"services.{service}"

    @app.command(service, help=what)
    @_port_option
    def run(port: int | None) -> None:
        settings, serve = _load_service(service, package, port)
        _identify(service, getattr(settings, "instance", ""), traced=service not in _UNTRACED)
        with _watch_certificates({service: (settings, serve)}):
            asyncio.run(serve())


@app.command("services", hidden=True)
def shared_services() -> None:
    """Run the SLA, billing, support, status and console services in one process, for `garant up`."""
    loaded = {name: _load_service(name, f"services.{name}") for name in SHARING_SERVICES}
    _identify("services", traced=False)
    with _watch_certificates(loaded):
        services = {name: serve() for name, (_, serve) in loaded.items()}
        asyncio.run(serve_together(services, HomeSettings().home / "logs"))


def _load_service(service: str, package: str, port: int | None = None) -> tuple[Any, partial[Any]]:
    """Returns the service's settings, and the coroutine function that runs it. The settings of Kafka and the
    home folder are read only for a service whose `serve` takes them."""
    with hide_package("pygments"):  # Alembic's templates would load it, to colour their errors
        serve = import_module(f"{package}.app").serve
    settings_class = getattr(import_module(f"{package}.settings"), f"{service.title()}Settings")
    settings = settings_class() if port is None else settings_class(port=port)
    readers: dict[str, Any] = {"kafka": KafkaSettings, "home": lambda: HomeSettings().home}
    taken = {name: read() for name, read in readers.items() if name in signature(serve).parameters}
    return settings, partial(serve, settings, **taken)


def _watch_certificates(services: dict[str, tuple[Any, partial[Any]]]) -> AbstractContextManager[None]:
    from shared.security.certificate_watch import watch_certificates
    from shared.service.certificates import list_common_sources

    sources = []
    for service, (settings, serve) in services.items():
        database = settings.database_url.get_secret_value() if hasattr(settings, "database_url") else ""
        sources += list_common_sources(service, serve.keywords.get("kafka"), database)
    if "support" in services:
        from services.support.mail.server_certificates import list_mail_servers

        sources += list_mail_servers(services["support"][0])
    return watch_certificates(lambda: sources)


for _service, _what in {
    "sla": "Compute uptime, deadlines, quota and credits.",
    "billing": "Manage subscriptions, credits and invoices.",
    "support": "Turn emails into tickets, and email customers.",
    "status": "Write and serve the public status page.\n\nIt also notifies the page's subscribers.",
    "console": "Serve the staff console.",
    "portal": "Serve the portal in which customers see their own figures.",
}.items():
    _add_service(_service, _what)
_add_service("receiver", "Take the reports of agents and other monitors.", "services.probe.receiver")


@app.command("status-public")
@click.option(
    "--origin",
    required=True,
    metavar="URL",
    help="The status service at its GARANT_STATUS_ORIGIN_PORT, like http://10.0.0.5:28089.",
)
@_port_option
@click.option(
    "--folder",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    help="Serve the service's own folder of pages, instead of keeping a copy.",
)
def status_public(origin: str, port: int | None, folder: Path | None) -> None:
    """Serve the status page from a separate process or machine.

    This needs no secret. It copies the pages to GARANT_HOME, and forwards visitors' sign-ups to --origin.
    """
    from services.status.page.server.origin_client import Origin
    from services.status.page.server.settings import PublicSettings
    from services.status.page.server.standalone import serve_copy, serve_folder

    settings = PublicSettings() if port is None else PublicSettings(port=port)
    _identify("status-public", traced=False)
    if folder is None:
        asyncio.run(serve_copy(settings, Origin(origin), HomeSettings().home))
    else:
        asyncio.run(serve_folder(settings, Origin(origin), folder))


@app.command("status-web")
@_port_option
@click.option(
    "--workers",
    type=click.IntRange(1, 64),
    default=1,
    show_default=True,
    help="How many processes serve pages.",
)
@click.option("--folder", type=click.Path(path_type=Path), help="Where the pages are, if not in GARANT_HOME.")
def status_web(port: int | None, workers: int, folder: Path | None) -> None:
    """Serve only the files of the status page.

    This needs neither Kafka nor a database. Run it beside `garant run status` to handle more visitors.
    """
    from services.status.page.content.config import load
    from services.status.page.server.static_server import serve_only
    from services.status.settings import StatusSettings

    settings = StatusSettings()
    address = settings.public_url or load(settings.config).url
    serve_only(
        folder or settings.folder_path(HomeSettings().home),
        settings.host,
        port or settings.port,
        workers,
        secure=address.startswith("https://"),
    )


@app.command()
def kafka() -> None:
    """Run only Kafka, on the data of `garant up`."""
    from cli.local.up import run_kafka

    run_kafka()
