"""An S3 server for the tests that store an archive there."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.cli.kit.s3_server import S3Server


@pytest.fixture
def s3(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Iterator[S3Server]:
    """A running server; the environment has its address and keys."""
    server = S3Server(tmp_path_factory.mktemp("s3"))
    for name, value in server.environment.items():
        monkeypatch.setenv(name, value)
    yield server
    server.stop()
