"""The container `setup`, which runs before the others, checks the settings and configures Caddy. Caddy has no
other configuration, so it serves nothing if these checks fail."""

from __future__ import annotations

import os
import subprocess
from contextlib import suppress
from pathlib import Path

from cli.local.empty.installation import DEMO_PROBES_NAME, is_marked_empty
from cli.local.settings import LocalSettings
from cli.server.addresses import public_settings
from cli.server.compose.relay import OUTER_PORTS
from cli.server.compose.settings import ComposeSettings
from cli.server.system_files import refuse_other_kafka, render_template
from garant.errors import OperatorError
from services.console.settings import ConsoleSettings
from shared.runtime.settings_file import (
    SETTINGS_FILE,
    load_settings_file,
    read_settings_file,
    update_settings_file,
)

_BACKUPS, _USER = Path("/backups"), 10001


def become_garant() -> None:
    """Switches to Garant's user, after giving that user the backup folder, which Docker creates as root.
    Raises OperatorError if the folder holds files that are not backups, since those must keep their owner."""
    with suppress(PermissionError):  # a network share may deny root access
        names = {path.name for path in _BACKUPS.iterdir()} - {"lost+found"}
        if names and "manifest.json" not in names and _BACKUPS.stat().st_uid != _USER:
            raise OperatorError("The backups' folder has other files: set GARANT_BACKUP_FOLDER to a new one.")
    # A share may refuse both commands. If Garant then cannot write there, the backup fails and says so.
    subprocess.run(["chown", "-R", f"{_USER}:{_USER}", _BACKUPS])
    os.setgid(_USER)
    os.setuid(_USER)
    subprocess.run(["chmod", "700", _BACKUPS])


def set_up(home: Path, caddyfile: Path) -> None:
    """Writes garant.env and, with a domain, Caddy's configuration. Raises OperatorError."""
    caddyfile.unlink(missing_ok=True)
    addresses, values = ComposeSettings().list_addresses(), dict[str, str]()
    given = dict(os.environ)
    load_settings_file()
    refuse_other_kafka()
    if addresses or LocalSettings().empty or is_marked_empty(home):
        if (home / DEMO_PROBES_NAME).exists():
            raise OperatorError(
                "Garant's volume holds the demonstration, which can neither get a domain nor become empty. "
                "Delete it with `docker compose down -v`, and start again."
            )
        values = {"GARANT_EMPTY": "true", "GARANT_BACKUP_TARGET": str(_BACKUPS)}
    if addresses:
        public = public_settings(addresses) | {"GARANT_EMPTY": "true"}
        # The environment would win over garant.env.
        if contrary := [name for name, value in public.items() if (given.get(name) or value) != value]:
            raise OperatorError(f"GARANT_DOMAIN decides {', '.join(contrary)}: remove that from .env.")
        if ConsoleSettings().local_sign_in:
            raise OperatorError("With a domain, staff must sign in: remove GARANT_CONSOLE_LOCAL_SIGN_IN.")
        values |= {"GARANT_CONSOLE_EMAIL_SIGN_IN": ""} | public  # an identity provider may have taken over
    elif earlier := read_settings_file(home / SETTINGS_FILE).get("GARANT_CONSOLE_PUBLIC_URL"):
        raise OperatorError(f"This installation's console is at {earlier}: set GARANT_DOMAIN in .env.")
    update_settings_file(home / SETTINGS_FILE, values)
    if addresses:
        upstreams = {name: f"{container}:{port}" for name, (container, port) in OUTER_PORTS.items()}
        sites = {
            "notice": "Written at each `docker compose up`.",
            "addresses": addresses,
            "upstreams": upstreams,
        }
        caddyfile.write_text("{\n\tadmin off\n}\n" + render_template("garant-sites.caddy", sites))
