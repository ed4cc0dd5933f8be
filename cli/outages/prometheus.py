"""`garant outage import-prometheus`: history from the Prometheus of a location."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from cli.outages.options import import_options, read_period


@click.command("import-prometheus")
@click.option("--config", type=click.Path(path_type=Path), required=True, help="The agents' YAML file.")
@click.option("--location", help="Which of its Prometheus locations, if it has several.")
@click.option("--target", "named", multiple=True, help="Only this target; may be repeated.")
@import_options
def import_prometheus(
    config: Path,
    location: str | None,
    named: tuple[str, ...],
    observed_from: str,
    observed_until: str,
    zone: str,
    **how: Any,
) -> None:
    """Import history from Prometheus, and show the credits first.

    Looks up the targets in the --config file and those configured in the console, and confirms changes of
    state by the same rule as live monitoring. Time without data stays unmeasured. Garant's own measurements
    and manual corrections are kept.
    """
    from cli.outages.prometheus_history import choose_source, list_targets, read_history
    from cli.outages.review import review_and_import
    from services.probe.configuration.agents_file import load

    period = read_period(observed_from, observed_until, zone)
    configuration = load(config)
    source = choose_source(configuration, location)
    review_and_import(read_history(source, list_targets(configuration, named), *period), **how)
