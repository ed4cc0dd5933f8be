"""With PGSSLMODE and PGSSLROOTCERT, as the chart sets them for `database.caSecret`, a service sends its
password only to a PostgreSQL whose certificate is for its host and from that authority."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import trustme

from cli.local.ports import HOST
from services.billing.tables import BILLING_DATABASE
from shared.database import DatabaseUnusable, migrate, open_engine, open_read_only
from tests.shared.kit.tls_database import tls_server


@pytest.fixture
def authority(clean_environment: pytest.MonkeyPatch, tmp_path: Path) -> trustme.CA:
    """The authority that services trust."""
    made, file = trustme.CA(), tmp_path / "ca.pem"
    made.cert_pem.write_to_path(str(file))
    clean_environment.setenv("PGSSLMODE", "verify-full")
    clean_environment.setenv("PGSSLROOTCERT", str(file))
    return made


def start(url: str) -> None:
    migrate(open_engine(url, BILLING_DATABASE), BILLING_DATABASE)


def read(url: str) -> None:
    open_read_only(url, BILLING_DATABASE)


@pytest.mark.parametrize("use", [start, read])
@pytest.mark.parametrize("offered", ["right", "another authority", "another host", "no TLS"])
def test_only_a_certificate_of_the_authority_for_the_host_is_trusted(
    authority: trustme.CA, offered: str, use: Any
) -> None:
    certificates = {
        "right": authority.issue_cert(HOST),
        "another authority": trustme.CA().issue_cert(HOST),
        "another host": authority.issue_cert("elsewhere.example"),
    }
    with tls_server(certificates.get(offered)) as (url, received), pytest.raises(DatabaseUnusable) as error:
        use(url)
    assert bool(received) is (offered == "right")
    explained = "must offer TLS with a certificate for the host of that URL" in str(error.value)
    assert explained is (offered != "right")
