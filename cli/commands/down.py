"""`garant down`: stops what `garant up` runs, from another terminal."""

from __future__ import annotations

import os
import signal
import time
from contextlib import suppress

import click

from cli.local.run_state import read_run
from garant.errors import OperatorError
from garant.home import home_folder

_STOP_S = 90.0
"""How long to wait for `garant up` to stop. Most services stop at once, but each may take 20 seconds."""


class StillRunning(OperatorError):
    """`garant up` has not stopped in time."""


@click.command()
def down() -> None:
    """Stop everything that `garant up` runs here."""
    home = home_folder().absolute()
    run = read_run(home)
    if run is None:
        click.echo(f"Garant is not running in {home}.")
        return
    with suppress(ProcessLookupError):
        os.kill(run.pid, signal.SIGTERM)
    deadline = time.monotonic() + _STOP_S
    while (later := read_run(home)) is not None and later.pid == run.pid:
        if time.monotonic() >= deadline:
            raise StillRunning(
                f"Process {run.pid} has not stopped after {_STOP_S:.0f} s. See {home / 'logs'}."
            )
        time.sleep(0.05)
    click.echo("stopped")
