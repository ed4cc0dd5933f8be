"""Finds the Kafka that a command on this machine uses."""

from __future__ import annotations

import click

from cli.local.run_state import read_run
from garant.home import home_folder
from shared.kafka.wait import wait_for_broker
from shared.settings import KafkaSettings


def find_kafka() -> KafkaSettings:
    """Returns how to reach Kafka: the one in `GARANT_KAFKA_BOOTSTRAP`, or else that of the `garant up` which
    runs in GARANT_HOME, or else one at the default address."""
    settings = KafkaSettings()
    if "bootstrap" in settings.model_fields_set:
        return settings
    run = read_run(home_folder().absolute())
    return settings if run is None else KafkaSettings(bootstrap=run.bootstrap)


def connect_kafka() -> KafkaSettings:
    """Returns the same once the broker answers. Raises BrokerUnreachable and BrokerRefused."""
    settings = find_kafka()
    wait_for_broker(settings, report=report_waiting)
    return settings


def report_waiting(text: str) -> None:
    """Tells the user of a command on standard error why it waits."""
    click.echo(text, err=True)
