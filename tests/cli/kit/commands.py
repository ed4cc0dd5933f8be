"""Runs commands in this process against a service's real API."""

from __future__ import annotations

import json
import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest
from click.testing import CliRunner, Result
from fastapi import FastAPI

from cli.main import app
from garant.errors import OperatorError
from tests.kit.api_server import serve_in_thread

TOKEN = secrets.token_urlsafe()


@contextmanager
def serve_api(api: FastAPI, name: str) -> Iterator[None]:
    """Serves the API of the service `name` ("billing"), and has commands find it."""
    with serve_in_thread(api) as url, pytest.MonkeyPatch.context() as environment:
        environment.setenv(f"GARANT_{name.upper()}_URL", url)
        environment.setenv(f"GARANT_{name.upper()}_TOKEN", TOKEN)
        environment.setenv("COLUMNS", "250")
        yield


def run(command: str, *arguments: str, typed: str | bytes | None = None) -> Result:
    """Runs `garant COMMAND ARGUMENTS`; `command` is split at blanks."""
    return CliRunner().invoke(app, [*command.split(), *arguments], input=typed)


def garant(command: str, *arguments: str, typed: str | None = None) -> str:
    """What the command prints; it must succeed."""
    result = run(command, *arguments, typed=typed)
    if result.exception is not None:
        raise AssertionError(f"{command}: {result.exception}\n{result.output}") from result.exception
    return result.stdout


def garant_json(command: str, *arguments: str) -> Any:
    """What the command prints with --json."""
    return json.loads(garant(command, *arguments, "--json"))


def refusal(command: str, *arguments: str) -> str:
    """The message with which the command ends: exit status 1."""
    result = run(command, *arguments)
    assert isinstance(result.exception, OperatorError), result.output
    return str(result.exception)
