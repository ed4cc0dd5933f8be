"""Structured logs: one JSON object a line, or readable columns on a terminal. They hold no personal data or
secrets."""

from __future__ import annotations

import logging
import os
import sys
from contextvars import ContextVar
from pathlib import Path
from typing import Any, TextIO

from garant.errors import OperatorError
from shared.runtime.optional_imports import hide_package

with hide_package("rich"):  # structlog needs it only for tracebacks that we never print
    import structlog

LEVEL = "GARANT_LOG_LEVEL"
DEFAULT = "info"
_LEVELS = {
    "debug": logging.DEBUG,
    "info": logging.INFO,
    "warning": logging.WARNING,
    "error": logging.ERROR,
}

_service: dict[str, str] = {}
_own_name: ContextVar[dict[str, str]] = ContextVar("own_name")
_own_file: ContextVar[TextIO] = ContextVar("own_file")


class UnknownLogLevel(OperatorError):
    """GARANT_LOG_LEVEL names a level that does not exist."""


def configure(level: int | None = None) -> None:
    """Sets up this process's logging to standard error. `level` defaults to `GARANT_LOG_LEVEL`.

    Libraries' warnings and errors are logged in the same format. Kafka's consumers are silenced, because they
    complain about cancelled fetches when they close. Sets up logging even if it then raises UnknownLogLevel.
    """
    wanted = _LEVELS.get(os.environ.get(LEVEL, "").strip().lower() or DEFAULT)
    level = level or wanted or logging.INFO
    errors, terminal = sys.stderr, sys.stderr.isatty()
    processors: list[Any] = [
        structlog.contextvars.merge_contextvars,
        structlog.processors.add_log_level,
        structlog.processors.TimeStamper(fmt="iso", utc=True),
        *([] if terminal else [_add_service]),
        structlog.processors.ExceptionRenderer(
            structlog.tracebacks.ExceptionDictTransformer(show_locals=False)
        ),
    ]
    renderer: Any = structlog.dev.ConsoleRenderer() if terminal else structlog.processors.JSONRenderer()
    structlog.configure(
        processors=[*processors, renderer],
        wrapper_class=structlog.make_filtering_bound_logger(level),
        logger_factory=lambda *_: structlog.PrintLogger(_own_file.get(errors)),
    )
    libraries = logging.StreamHandler(sys.stderr)
    libraries.setFormatter(
        structlog.stdlib.ProcessorFormatter(
            foreign_pre_chain=[structlog.stdlib.add_logger_name, *processors],
            processors=[structlog.stdlib.ProcessorFormatter.remove_processors_meta, renderer],
        )
    )
    logging.basicConfig(level=max(level, logging.WARNING), handlers=[libraries])
    for noisy in ("kafka", "aiokafka.consumer.group_coordinator"):
        logging.getLogger(noisy).setLevel(logging.CRITICAL)
    if wanted is None:
        raise UnknownLogLevel(f"{LEVEL} is {os.environ[LEVEL]!r}: set it to {', '.join(_LEVELS)}.")


def identify(service: str, instance: str, version: str) -> None:
    """Adds service, instance and version to every line from now on, except on a terminal."""
    _service.update(service=service, instance=instance, version=version)


def write_apart(service: str, file: Path) -> None:
    """Makes this thread and its tasks log to `file` as `service`, in a process that runs several services."""
    _own_name.set({"service": service})
    _own_file.set(os.fdopen(os.open(file, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600), "a"))


def _add_service(logger: Any, method: str, event: Any) -> Any:
    del logger, method
    return {**event, **_service, **_own_name.get({})} if _service else event
