"""With a real broker: a renewed authority reaches running clients, and an expiring one is reported."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path

import pytest
import trustme

from cli.local.ports import HOST, free_port
from cli.platform.check_certificates import diagnose_certificates
from cli.platform.check_settings import ServiceInputs
from garant.client import send_request
from garant.time import DAY, format_instant
from shared.kafka.login_errors import BrokerRefused
from shared.kafka.security import aiokafka_arguments, connect
from shared.settings import KafkaSettings
from tests.cli.kit.secure_kafka import SecureKafka, pem
from tests.kit.certificates import NOW, authority_pem, issue
from tests.kit.waiting import eventually
from tests.system.faults.garant_processes import process_starter


def mutual(secure: SecureKafka, ca: Path, own: Path) -> KafkaSettings:
    return KafkaSettings(bootstrap=secure.mutual, security_protocol="SSL", ca_file=ca, cert_file=own)


@pytest.mark.parametrize("has_new_key", [False, True])
async def test_a_running_client_trusts_the_renewed_authority(
    secure: SecureKafka, tmp_path: Path, has_new_key: bool
) -> None:
    (ca := tmp_path / "ca.crt").write_bytes(
        authority_pem(trustme.CA() if has_new_key else secure.authority, -1)
    )
    settings = mutual(secure, ca, secure.certificate("renewal"))
    running = aiokafka_arguments(settings)
    with pytest.raises(BrokerRefused, match="is not trusted"):
        await connect(settings, running)

    for content in ("# Zürich\n".encode() + authority_pem(secure.authority, 335), b"half written"):
        ca.write_bytes(content)
        (await connect(settings, running)).close()


def test_an_old_authority_that_the_broker_has_left_is_no_warning(secure: SecureKafka, tmp_path: Path) -> None:
    (ca := tmp_path / "ca.crt").write_bytes(authority_pem(trustme.CA(), 2) + secure.ca.read_bytes())
    (own := tmp_path / "own.pem").write_bytes(pem(issue(secure.authority, 9)))
    (found,) = diagnose_certificates(ServiceInputs("sla", mutual(secure, ca, own)), no_outside=True)
    assert found.text.startswith(f"GARANT_KAFKA_CERT_FILE expires at {format_instant(NOW + 9 * DAY)}")


def test_a_service_reports_an_authority_that_was_not_renewed(secure: SecureKafka, tmp_path: Path) -> None:
    (ca := tmp_path / "ca.crt").write_bytes(authority_pem(secure.authority, 9))
    port, log = free_port(), tmp_path / "log"
    environment = {
        **os.environ,
        **{
            "GARANT_HOME": str(tmp_path),
            "GARANT_SUPPORT_PORT": str(port),
            "GARANT_SUPPORT_IMAP_CA_FILE": str(ca),
        },
        **{"GARANT_KAFKA_BOOTSTRAP": secure.plain, "GARANT_KAFKA_PREFIX": "expiry-"},
        **{"GARANT_KAFKA_TARGET_PARTITIONS": "1", "GARANT_KAFKA_ACCOUNT_PARTITIONS": "1"},
    }

    def get(path: str, **headers: str) -> str:
        with suppress(OSError):
            return send_request("GET", f"http://{HOST}:{port}{path}", None, headers).text
        return ""

    support = process_starter().start(["run", "support"], environment, log)
    try:
        eventually(
            lambda: f'"GARANT_SUPPORT_IMAP_CA_FILE":"{format_instant(NOW + 9 * DAY)}"' in get("/ready")
        )
        assert "CA_FILE" not in get("/ready", Via="1.1 proxy")
        assert 'garant_certificate_expiring{certificate="GARANT_SUPPORT_IMAP_CA_FILE"} 1.0' in get("/metrics")
        assert '"subject":"GARANT_SUPPORT_IMAP_CA_FILE"' in get("/conditions")
        assert "certificate.expiring" in log.read_text()
    finally:
        support.kill()
        support.wait()
