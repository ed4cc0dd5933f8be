"""Finds the Kafka that a command on this machine uses."""

from __future__ import annotations

from typing import Any

import click

from cli.local.ports import HOST
from cli.local.run_state import read_run
from cli.local.settings import BrokerSettings
from garant.home import home_folder
from shared.kafka.wait import wait_for_broker
from shared.settings import KafkaSettings


def find_kafka(**login: Any) -> KafkaSettings:
    """Returns the settings for the broker in `GARANT_KAFKA_BOOTSTRAP`, or else the broker of the `garant up`
    running in GARANT_HOME, or else the one at `GARANT_BROKER_PORT`. `login` overrides the login settings."""
    settings = KafkaSettings(**login)
    if "bootstrap" in settings.model_fields_set:
        return settings
    run = read_run(home_folder().absolute())
    bootstrap = run.bootstrap if run else f"{HOST}:{BrokerSettings().broker_port}"
    return KafkaSettings(bootstrap=bootstrap, **login)


def connect_kafka() -> KafkaSettings:
    """Returns `find_kafka()`'s settings once the broker answers. Raises BrokerUnreachable, BrokerRefused."""
    settings = find_kafka()
    wait_for_broker(settings, report=report_waiting)
    return settings


def report_waiting(text: str) -> None:
    """Prints on standard error why the command is waiting."""
    click.echo(text, err=True)
