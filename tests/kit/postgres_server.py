"""A real PostgreSQL for a test, which can be killed and started again."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import time
from contextlib import suppress
from pathlib import Path

import psutil
import psycopg

from cli.local.trial import find_postgres
from tests.kit.memory_folder import make_memory_folder
from tests.kit.plugins.selection import refuse_in_quick_suite
from tests.kit.waiting import eventually

_SETTINGS = """
listen_addresses = ''
unix_socket_directories = '{folder}'
# Nothing has to survive a power cut, and waiting for the disk would take most of the time.
fsync = off
full_page_writes = off
max_wal_size = 128MB
"""


def find_programs() -> Path:
    """The folder with initdb, pg_ctl, pg_dump and the others."""
    refuse_in_quick_suite("initdb")
    installed = find_postgres()
    assert installed, "PostgreSQL is not installed; on Debian: apt-get install postgresql"
    return installed


class PostgresServer:
    """A server that runs. `url` is that of its database `postgres`, the same after each start."""

    def __init__(self) -> None:
        # Not in a folder of pytest's, because these are private, and as root the server runs as another user.
        self._folder = make_memory_folder("garant-postgres-")
        self._data = self._folder / "data"
        self._user = "nobody" if os.geteuid() == 0 else None
        if self._user:
            shutil.chown(self._folder, self._user)
        options = ("-U", "postgres", "-A", "trust", "-E", "UTF8", "--locale", "C.UTF-8", "--no-sync")
        self._run("initdb", *options)
        with (self._data / "postgresql.conf").open("a") as file:
            file.write(_SETTINGS.format(folder=self._folder))
        self.start()
        self.url = f"postgresql+psycopg://postgres@/postgres?host={self._folder}"

    def start(self) -> None:
        """Starts it, again after `kill`; it recovers from its log."""
        for _ in range(50):
            with suppress(subprocess.CalledProcessError):  # the memory that it shared is not free yet
                self._run("pg_ctl", "start", "--wait", "--log", str(self._folder / "log"))
                return
            time.sleep(0.2)
        raise AssertionError((self._folder / "log").read_text())

    def kill(self) -> int:
        """kill -9 of the server and of everything it started; returns how many processes that were."""
        server = psutil.Process(int((self._data / "postmaster.pid").read_text().split()[0]))
        processes = [server, *server.children(recursive=True)]
        for process in processes:
            with suppress(ProcessLookupError):
                os.kill(process.pid, signal.SIGKILL)
        psutil.wait_procs(processes, timeout=10)
        return len(processes)

    def archive_wal(self) -> None:
        """Restarts it, so that it copies each full WAL segment out of its data folder."""
        with (self._data / "postgresql.conf").open("a") as file:
            file.write(f"archive_mode = on\narchive_command = 'cp %p {self._folder}/wal-%f'\n")
            file.write(f"restore_command = 'cp {self._folder}/wal-%f %p'\n")
        self._run("pg_ctl", "stop")
        self.start()

    def take_base_backup(self) -> None:
        """Copies its data folder without any WAL, so that a recovery depends on the archived segments."""
        options = ("--host", str(self._folder), "-U", "postgres", "--checkpoint=fast", "--wal-method=none")
        self._run("pg_basebackup", *options, "--no-sync", data=self._folder / "base")

    def recover_to_latest(self) -> None:
        """Archives the last segment, loses the data folder, and replays all WAL onto the base backup."""
        segment = self._query("SELECT pg_walfile_name(pg_switch_wal())")
        eventually(lambda: (self._data / f"pg_wal/archive_status/{segment}.done").exists())
        self._recover()

    def recover_to_base_backup(self) -> None:
        """Loses the data folder and all changes since the base backup, like a replica that lags."""
        with (self._folder / "base/postgresql.conf").open("a") as file:
            file.write("recovery_target = immediate\nrecovery_target_action = promote\n")
        self._recover()

    def _recover(self) -> None:
        self.kill()
        shutil.rmtree(self._data)
        (self._folder / "base").rename(self._data)
        (self._data / "recovery.signal").touch()
        self.start()
        eventually(lambda: not self._query("SELECT pg_is_in_recovery()"))

    def _query(self, statement: str) -> object:
        with psycopg.connect(host=str(self._folder), user="postgres") as connection:
            return connection.execute(statement).fetchall()[0][0]

    def close(self) -> None:
        """Stops it, and deletes its data."""
        with suppress(subprocess.CalledProcessError):  # it was killed
            self._run("pg_ctl", "stop", "--mode", "immediate")
        shutil.rmtree(self._folder, ignore_errors=True)

    def _run(self, program: str, *arguments: str, data: Path | None = None) -> None:
        command = [str(find_programs() / program), "-D", str(data or self._data), *arguments]
        subprocess.run(
            command, user=self._user, cwd=self._folder, check=True, stdout=subprocess.DEVNULL, timeout=120
        )
