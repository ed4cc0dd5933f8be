"""`garant run agent`. The receiver offers a wheel for download that contains only this command, run as
`python -m cli.run_agent`. That is why the command has a module of its own."""

from __future__ import annotations

import asyncio
from importlib.metadata import version
from pathlib import Path

import click

from garant.errors import OperatorError
from shared.runtime import logs
from shared.runtime.stop_signal import stop_deadline


@click.command()
@click.argument("url")
@click.option("--config", type=click.Path(path_type=Path), help="This machine's own agents' file.")
@click.option(
    "--allow",
    type=click.Choice(["private", "loopback"]),
    multiple=True,
    help="Also probe such addresses; may be repeated.",
)
@click.option(
    "--port", type=click.IntRange(1, 65_535), help="Port of /live, /ready and /metrics. Default: a free one."
)
def agent(url: str, config: Path | None, allow: tuple[str, ...], port: int | None) -> None:
    """Probe targets, and report the results over HTTPS.

    URL is the receiver's address. Set GARANT_AGENT_TOKEN to the location's token from the console.
    """
    from services.probe.remote.client import ReceiverClient
    from services.probe.remote.settings import AgentSettings
    from services.probe.remote_app import serve_remote

    receiver = ReceiverClient(url, AgentSettings().token.get_secret_value().strip())
    logs.identify("garant-agent", receiver.location, version("garant"))
    asyncio.run(serve_remote(receiver, config, allow, port or 0))


def _main() -> None:
    """Runs the command. An error that an operator can mend ends it with a message and exit status 1."""
    try:
        logs.configure()
        with stop_deadline():
            agent()
    except (OperatorError, OSError) as error:
        raise SystemExit(f"error: {error}") from None


if __name__ == "__main__":
    _main()
