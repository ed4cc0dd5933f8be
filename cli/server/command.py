"""`garant server`: writes the files with which systemd and Caddy run Garant."""

from __future__ import annotations

import os
import pwd
import re
import sys
from pathlib import Path

import click

from cli.server.addresses import public_settings, read_address
from cli.server.system_files import CACHE, HOME, refuse_other_kafka, render_files, settings_template
from garant.errors import OperatorError
from shared.runtime.settings_file import SETTINGS_FILE, load_settings_file, update_settings_file
from shared.security.private_files import create_atomically, write_atomically

_PLAIN_PATH = re.compile(r"/[\w./+-]*")


def _read_name(_context: object, _option: object, typed: str) -> str:
    if not (address := read_address(typed)):
        raise click.BadParameter("give a DNS name of this server in ASCII, like status.example.com")
    return address


@click.command()
@click.option("--status", required=True, metavar="NAME", callback=_read_name, help="The status page's name.")
@click.option("--portal", required=True, metavar="NAME", callback=_read_name, help="The portal's name.")
@click.option("--console", required=True, metavar="NAME", callback=_read_name, help="The console's name.")
@click.option("--user", default="garant", show_default=True, help="The system user who owns the data.")
@click.option(
    "--root",
    type=click.Path(file_okay=False, resolve_path=True, path_type=Path),
    default="/",
    help="Put everything below this folder, to try it.",
)
def server(status: str, portal: str, console: str, user: str, root: Path) -> None:
    """Write the files that run Garant on this server.

    These are systemd's units, Caddy's configuration and garant.env, in which your own lines are kept.
    Nothing is started. Run it as root, and again after an upgrade.
    """
    if len({status, portal, console}) < 3:
        raise click.UsageError("Give the status page, the portal and the console a name each.")
    program, home, owner = Path(sys.executable).with_name("garant"), root / HOME, _find_user(user)
    for path in (program, home):
        if not _PLAIN_PATH.fullmatch(str(path)) or (root == Path("/") and path.parts[1] in ("home", "root")):
            raise OperatorError(f"The services cannot use {path}. Install Garant in /opt/garant.")
    os.environ["GARANT_HOME"] = str(home)
    load_settings_file()
    refuse_other_kafka()
    addresses = {"status": status, "portal": portal, "console": console}
    files = render_files(root, program, user, addresses)
    os.umask(0o022)  # Caddy and the public processes are other users
    for folder in (home, root / CACHE):
        folder.mkdir(parents=True, exist_ok=True)
        folder.chmod(0o700)
        os.chown(folder, owner.pw_uid, owner.pw_gid)
    _write_settings(home, owner, addresses)
    for path, text in files.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        # Write atomically: systemd treats a unit file that a power cut has emptied as masked.
        write_atomically(path, text.encode())
        path.chmod(0o755 if text.startswith("#!") else 0o644)
        click.echo(f"wrote {path}")
    click.echo(f"Enter your mail server and where backups go in {home / SETTINGS_FILE}.")


def _find_user(name: str) -> pwd.struct_passwd:
    try:
        return pwd.getpwnam(name)
    except KeyError:
        raise OperatorError(f"Create the user first: useradd --system --home-dir /{HOME} {name}") from None


def _write_settings(home: Path, owner: pwd.struct_passwd, addresses: dict[str, str]) -> None:
    path = home / SETTINGS_FILE
    create_atomically(path, settings_template())
    update_settings_file(path, public_settings(addresses) | {"GARANT_PUBLIC_APART": "true"})
    os.lchown(path, owner.pw_uid, owner.pw_gid)
