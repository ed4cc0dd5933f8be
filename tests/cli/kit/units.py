"""Starts the units that `garant server` wrote, where there is no systemd. As a program, it runs its arguments
as the user nobody."""

import ctypes
import errno
import os
import pwd
import re
import shlex
import shutil
import subprocess
import sys
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from cli.local.child_process import stop_process

CHECKOUT = Path(__file__).resolve().parents[3]
AS_NOBODY = ("unshare", "--mount", sys.executable, "-P", __file__)
_ALLOW, _FAIL_WITH = 0x7FFF0000, 0x00050000
"""Actions of a seccomp filter."""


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
    """Runs the unit with its command, environment, credentials, kind of user and filter of system calls.
    Yields its process."""
    unit, own = read_unit(root, name), root / "run" / name
    own.mkdir(parents=True, exist_ok=True)
    shutil.chown(own, "nobody")
    for credential in unit.get("LoadCredential", ()):
        called, source = credential.split(":")
        shutil.chown(shutil.copy(source, own / called), "nobody")
    is_public = unit.get("DynamicUser") == ["yes"]
    command = [*(AS_NOBODY if is_public else ()), *unit["ExecStart"]]
    allowed = _system_calls(*unit["SystemCallFilter"], *(["@mount"] if is_public else []))  # for AS_NOBODY
    environment = dict(one.split("=", 1) for one in unit["Environment"]) | more_environment
    environment["PATH"] = os.environ["PATH"]
    process = subprocess.Popen(command, env=environment, cwd="/", preexec_fn=partial(_allow_only, allowed))
    try:
        yield process
    finally:
        stop_process(process, 60)


def _system_calls(*names):
    """The calls in these groups of systemd, whose members may be groups again."""
    calls = {name for name in names if name[0] != "@"}
    if groups := set(names) - calls:
        listed = subprocess.check_output(["systemd-analyze", "syscall-filter", *groups], text=True)
        calls |= _system_calls(*re.findall(r"^ +(@?[\w-]+)$", listed, re.M))
    return calls


def _allow_only(calls):
    """Makes every other system call of this process and its children fail, as systemd does."""
    seccomp = ctypes.CDLL("libseccomp.so.2")
    seccomp.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(seccomp.seccomp_init(_FAIL_WITH | errno.EPERM))
    for call in calls:  # those of other architectures are refused, which does no harm
        seccomp.seccomp_rule_add(rules, _ALLOW, seccomp.seccomp_syscall_resolve_name(call.encode()), 0)
    assert seccomp.seccomp_load(rules) == 0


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
