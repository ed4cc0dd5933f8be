"""Garant's sources and its wheels, built once."""

from pathlib import Path

import pytest

from tests.system.installed.environments import build_wheel, commit_sources


@pytest.fixture(scope="session")
def sources(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return commit_sources(tmp_path_factory.mktemp("sources"))


@pytest.fixture(scope="session")
def wheel(sources: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build_wheel(sources, tmp_path_factory.mktemp("dist"))


@pytest.fixture(scope="session")
def client_wheel(sources: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The wheel of `garant-client`, which has the package `garant` alone."""
    return build_wheel(sources / "deploy" / "client", tmp_path_factory.mktemp("client-dist"))
