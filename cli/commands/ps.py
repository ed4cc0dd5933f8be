"""`garant ps`: the processes that `garant up` runs here."""

from __future__ import annotations

import time

import click
from rich.console import Console
from rich.table import Table

from cli.local.run_state import Component, Run, read_run
from cli.terminal.options import json_option
from cli.terminal.output import print_json
from garant.client import send_request
from garant.home import home_folder
from shared.locales.durations import format_distance


@click.command()
@json_option
def ps(as_json: bool) -> None:
    """Show what `garant up` runs here.

    Exit status 1 if something is not ready.
    """
    home = home_folder().absolute()
    run = read_run(home)
    if run is None:
        click.echo(f"Garant is not running in {home}. Start it with `garant up`.", err=as_json)
        raise SystemExit(1)
    states = {one.name: component_state(one) for one in run.components}
    if as_json:
        processes = [
            {"name": one.name, "pid": one.pid, "state": states[one.name], "ports": one.ports, "log": one.log}
            for one in run.components
        ]
        print_json({"pid": run.pid, "kafka": run.bootstrap, "processes": processes})
    else:
        click.echo(f"Kafka at {run.bootstrap}; supervisor pid {run.pid}; logs in {home / 'logs'}")
        Console().print(status_table(run, states))
    if any(state != "ready" for state in states.values()):
        raise SystemExit(1)


def component_state(component: Component) -> str:
    """Requests a component's readiness URL, and returns "ready", "not ready" or "no answer". For a component
    without a process or without such a URL, returns the state that the supervisor knows."""
    if component.pid is None or not component.ready_url:
        return component.state
    try:
        response = send_request("GET", component.ready_url, timeout_s=2)
    except OSError:
        return "no answer"
    return "ready" if response.status == 200 else "not ready"


def status_table(run: Run, states: dict[str, str] | None = None) -> Table:
    table = Table("component", "pid", "state", "since", "ports", box=None, header_style="bold")
    now_s = time.time()
    for one in run.components:
        state = (states or {}).get(one.name, one.state)
        table.add_row(
            one.name,
            str(one.pid or "-"),
            f"[{'green' if state == 'ready' else 'yellow'}]{state}[/]",
            format_distance(min(-1, one.since_ms / 1_000 - now_s)),
            ", ".join(str(port) for port in one.ports) or "-",
        )
    return table
