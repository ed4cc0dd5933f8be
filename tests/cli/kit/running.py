"""Runs commands in the test's own process, which does not take seconds to start."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from click.testing import CliRunner

from cli.main import app
from garant.errors import OperatorError


class Run(NamedTuple):
    """What a command printed, and the lines of the error that it ended with."""

    output: str
    errors: list[str]


def run(environment: Mapping[str, str], *arguments: str) -> Run:
    """Runs `garant ARGUMENTS` with more variables than the test's own."""
    result = CliRunner(env=dict(environment)).invoke(app, arguments)
    if isinstance(result.exception, OperatorError):
        return Run(result.stdout, str(result.exception).splitlines())
    if result.exception is not None and not isinstance(result.exception, SystemExit):
        raise result.exception
    errors = [
        line.removeprefix("error: ") for line in result.stderr.splitlines() if line.startswith("error: ")
    ]
    assert result.exit_code == bool(errors), result.output
    return Run(result.stdout, errors)
