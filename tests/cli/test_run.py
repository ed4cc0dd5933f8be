"""`garant run` gives a service only the settings that it takes."""

from __future__ import annotations

from contextlib import nullcontext

import pytest
from click.testing import CliRunner

from cli.run import app
from shared.settings import SettingsInvalid


@pytest.fixture
def watched(clean_environment, tmp_path):
    """The names of the certificates that are watched, beside Kafka settings that are wrong."""
    names = []

    def watch(list_sources):
        names.extend(source.name for source in list_sources())
        return nullcontext()

    clean_environment.setattr("shared.security.certificate_watch.watch_certificates", watch)
    clean_environment.setattr("cli.run._identify", lambda *_, **__: None)
    clean_environment.setenv("GARANT_HOME", str(tmp_path))
    clean_environment.setenv("GARANT_KAFKA_BOOTSTRAP", "no address")
    clean_environment.setenv("GARANT_KAFKA_OAUTH_CA_FILE", str(tmp_path / "ca.pem"))
    return names


def test_a_service_without_kafka_ignores_its_settings_and_certificates(watched, monkeypatch, tmp_path):
    homes = []

    async def serve(_settings, home):
        homes.append(home)

    monkeypatch.setattr("services.portal.app.serve", serve)
    monkeypatch.setenv("GARANT_PORTAL_OIDC_CA_FILE", str(tmp_path / "ca.pem"))
    CliRunner().invoke(app, ["portal"], catch_exceptions=False)
    assert homes == [tmp_path]
    assert [name for name in watched if name.startswith("GARANT")] == ["GARANT_PORTAL_OIDC_CA_FILE"]


@pytest.mark.usefixtures("watched")
def test_a_service_with_kafka_refuses_wrong_settings():
    with pytest.raises(SettingsInvalid, match="GARANT_KAFKA_BOOTSTRAP"):
        CliRunner().invoke(app, ["billing"], catch_exceptions=False)
