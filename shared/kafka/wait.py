"""Waits for the broker when a program starts."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable

import structlog

from shared.kafka.blocking_reader import BrokerUnreachable
from shared.kafka.login_errors import BrokerRefused, NoToken
from shared.kafka.security import UNREACHABLE, check_connection
from shared.settings import KafkaSettings

log = structlog.get_logger()


def wait_for_broker(settings: KafkaSettings, *, report: Callable[[str], None] | None = None) -> None:
    """Blocks until the broker answers and accepts our credentials. A wait is announced once, through `report`
    or else in the log. Raises BrokerUnreachable after `settings.wait_s`, and BrokerRefused at once."""
    asyncio.run(reach_broker(settings, report=report))


async def reach_broker(settings: KafkaSettings, *, report: Callable[[str], None] | None = None) -> None:
    """The async version of `wait_for_broker`. Unlike a thread, it can be cancelled."""
    deadline = time.monotonic() + settings.wait_s
    reported = False
    while True:
        try:
            await check_connection(settings)
            return
        except BrokerRefused:
            raise
        except UNREACHABLE as error:
            if time.monotonic() >= deadline:
                if isinstance(error, NoToken):
                    raise BrokerUnreachable(str(error)) from error
                raise BrokerUnreachable(
                    f"No Kafka broker answered at {settings.bootstrap} within {settings.wait_s:g} s. "
                    "Start it, or set GARANT_KAFKA_BOOTSTRAP to its address."
                    + (_HINT.format(settings.security_protocol) if _was_closed(error) else "")
                ) from error
            if not reported:
                reported = True
                if report is None:
                    log.warning("kafka.waiting", bootstrap=settings.bootstrap, up_to_s=settings.wait_s)
                else:
                    report(f"waiting for Kafka at {settings.bootstrap} (up to {settings.wait_s:g} s)")
            await asyncio.sleep(0.5)


_HINT = (
    " A server answers there, but closes the connection. Check that GARANT_KAFKA_SECURITY_PROTOCOL ({}) is "
    "right for this port, and that the broker accepts our certificate if it asks for one."
)


def _was_closed(error: BaseException) -> bool:
    return isinstance(error, ConnectionResetError) or str(error).endswith(" closed")
