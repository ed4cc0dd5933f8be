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
    """Returns how to reach Kafka: the one in `GARANT_KAFKA_BOOTSTRAP`, or else that of the `garant up` which
    runs in GARANT_HOME, or else the one at `GARANT_BROKER_PORT`. `login` replaces the environment's."""
    settings = KafkaSettings(**login)
    if "bootstrap" in settings.model_fields_set:
        return settings
    run = read_run(home_folder().absolute())
    bootstrap = run.bootstrap if run else f"{HOST}:{BrokerSettings().broker_port}"
    return KafkaSettings(bootstrap=bootstrap, **login)


def connect_kafka() -> KafkaSettings:
    """Returns the same once the broker answers. Raises BrokerUnreachable and BrokerRefused."""
    settings = find_kafka()
    wait_for_broker(settings, report=report_waiting)
    return settings


def report_waiting(text: str) -> None:
    """Tells the user of a command on standard error why it waits."""
    click.echo(text, err=True)
