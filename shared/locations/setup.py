"""The command that installs an agent on another machine."""

from __future__ import annotations

from shlex import quote

from shared.locations.protocol import INSTALL_PATH


def install_command(receiver_url: str, token: str) -> str:
    """The one line that staff paste into a shell on the agent's machine.

    The script asks `sudo` for root itself, so the token is in no program's arguments, where every user of the
    machine could read it, and not in the log of `sudo`.
    """
    url = receiver_url.rstrip("/")
    settings = f"GARANT_AGENT_URL={quote(url)} GARANT_AGENT_TOKEN={quote(token)}"
    return f"curl -fsS {quote(url + INSTALL_PATH)} | {settings} sh"
