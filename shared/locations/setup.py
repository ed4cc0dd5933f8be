"""The setup instructions for a location: an agent's install command, or the text to paste into a monitor."""

from __future__ import annotations

import re
from shlex import quote

from shared.locations.formats import FORMATS
from shared.locations.protocol import INSTALL_PATH, MONITOR_PATH


def install_command(receiver_url: str, token: str) -> str:
    """The command that staff paste into a shell on the agent's machine.

    The script calls `sudo` itself. This keeps the token out of the log of `sudo`, and out of program
    arguments, which every user of the machine can read.
    """
    url = receiver_url.rstrip("/")
    settings = f"GARANT_AGENT_URL={quote(url)} GARANT_AGENT_TOKEN={quote(token)}"
    return f"curl -fsS {quote(url + INSTALL_PATH)} | {settings} sh"


def describe_setup(
    monitor: str | None, receiver_url: str, token: str, repeats_every_minutes: int | None = None
) -> tuple[str, str | None]:
    """For a monitor, returns (alert setup, heartbeat setup). For an agent, (install command, None)."""
    if monitor is None:
        return install_command(receiver_url, token), None
    texts, address = FORMATS[monitor], f"{receiver_url.rstrip('/')}{MONITOR_PATH}/{token}"
    usual = texts.repeats_every_minutes
    setup = re.sub(rf"(?m)(?<=: ){usual}(?=m?$)", str(repeats_every_minutes or usual), texts.setup)
    return setup.replace("{address}", address), texts.sign_of_life.replace("{address}", address)
