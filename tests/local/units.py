"""Starts the units that `garant server` wrote, where there is no systemd. As a program, it runs its arguments
as the user nobody."""

import os
import pwd
import shlex
import shutil
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

from cli.local.child_process import stop_process

CHECKOUT = Path(__file__).resolve().parents[2]
AS_NOBODY = ("unshare", "--mount", sys.executable, "-P", __file__)


def read_unit(root, name):
    """The words of each directive, with the specifiers filled in."""
    text = (root / "etc/systemd/system" / name).read_text()
    text = text.replace("%d", f"{root}/run/{name}").replace("%S", f"{root}/run/{name}")
    unit = {}
    for line in text.splitlines():
        key, _, value = line.partition("=")
        if key.isalpha() and key != "Description":
            unit.setdefault(key, []).extend(shlex.split(value))
    return unit


@contextmanager
def started(root, name, **more_environment):
    """Runs the unit with its command, environment, credentials and kind of user. Yields its process."""
    unit, own = read_unit(root, name), root / "run" / name
    own.mkdir(parents=True, exist_ok=True)
    shutil.chown(own, "nobody")
    for credential in unit.get("LoadCredential", ()):
        called, source = credential.split(":")
        shutil.chown(shutil.copy(source, own / called), "nobody")
    command = [*(AS_NOBODY if unit.get("DynamicUser") == ["yes"] else ()), *unit["ExecStart"]]
    environment = dict(one.split("=", 1) for one in unit["Environment"]) | more_environment
    process = subprocess.Popen(command, env={"PATH": os.environ["PATH"], **environment}, cwd="/")
    try:
        yield process
    finally:
        stop_process(process, 60)


def _open_paths_to(folders):
    """Python and the checkout may be below /root. In this mount namespace, everybody can reach them."""
    for folder, handle in [(one, os.open(one, os.O_RDONLY)) for one in sorted(folders)]:
        closed = [one for one in folder.parents if one.exists() and not one.stat().st_mode & 0o001]
        if closed:
            subprocess.run(["mount", "-t", "tmpfs", "tmpfs", closed[-1]], check=True)
        if not folder.exists():
            folder.mkdir(parents=True)
            bind = ["mount", "--no-canonicalize", "--bind", f"/proc/self/fd/{handle}", folder]
            subprocess.run(bind, pass_fds=[handle], check=True)


if __name__ == "__main__":
    os.umask(0o022)
    _open_paths_to({Path(sys.base_prefix), Path(sys.prefix), CHECKOUT})
    nobody = pwd.getpwnam("nobody")
    os.setgroups([])
    os.setgid(nobody.pw_gid)
    os.setuid(nobody.pw_uid)
    os.execvp(sys.argv[1], sys.argv[1:])  # noqa: S606
