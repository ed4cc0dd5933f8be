"""Which certificate decides when a connection stops working, and when that is worth a warning."""

from __future__ import annotations

import ssl
from pathlib import Path
from urllib.parse import quote

import certifi
import pytest
import trustme

from garant.time import DAY
from services.probe.configuration.agents_file import Configuration
from services.probe.configuration.authorities import list_authorities
from shared.security.certificate_sources import CertificateFile, TlsServer
from shared.security.certificate_watch import Expiry, read_expiries
from shared.service.certificates import list_common_sources
from tests.kit.certificates import NOW, authority_pem, issue
from tests.shared.kit.tls_database import tls_server

OLD, NEW = trustme.CA(), trustme.CA()


def server_of(authority: trustme.CA, address: str = "a") -> TlsServer:
    shown = ssl.PEM_cert_to_DER_cert(issue(authority, 100).cert_chain_pems[0].bytes().decode())
    return TlsServer("server", address, "ca", lambda: shown)


def days_left(bundle: bytes, *servers: TlsServer) -> float:
    found = read_expiries([CertificateFile("ca", bundle.decode()), *servers], NOW, {})
    return next((one.at - NOW) / DAY for one in found if one.name == "ca")


@pytest.mark.parametrize(
    ("bundle", "signers", "days"),
    [
        pytest.param([(OLD, 5), (OLD, 340)], [], 340, id="renewed"),
        pytest.param([(OLD, 5), (NEW, 340)], [NEW], 340, id="the server has changed over"),
        pytest.param([(OLD, 5), (NEW, 340)], [NEW, OLD], 5, id="one server has not"),
        pytest.param([(OLD, -5), (NEW, 340)], [OLD], -5, id="it never did"),
        pytest.param([(OLD, 5), (NEW, 340)], [], 5, id="either may be in use"),
        pytest.param([(OLD, -5), (NEW, 340)], [], 340, id="a leftover"),
        pytest.param([(OLD, -50), (NEW, -5)], [], -5, id="all have expired"),
    ],
)
def test_a_bundle_lasts_as_long_as_the_authorities_in_use(
    bundle: list[tuple[trustme.CA, int]], signers: list[trustme.CA], days: int
) -> None:
    servers = [server_of(one, str(number)) for number, one in enumerate(signers)]
    assert days_left(b"".join(authority_pem(*one) for one in bundle), *servers) == days


def test_the_root_above_the_server_s_issuer_counts() -> None:
    issuer = OLD.create_child_ca()
    bundle = authority_pem(NEW, 2) + authority_pem(OLD, 5) + issuer.cert_pem.bytes()
    assert days_left(bundle, server_of(issuer)) == 5


def test_among_the_public_authorities_only_one_s_own_counts() -> None:
    assert days_left(Path(certifi.where()).read_bytes() + authority_pem(OLD, 20_000)) == 20_000


@pytest.mark.parametrize(
    ("left", "lifetime", "is_near"),
    [(15, 365, False), (13, 365, True), (-1, 365, True), (2, 6, False), (1, 6, True)],
)
def test_the_warning_comes_after_the_usual_renewal(left: int, lifetime: int, is_near: bool) -> None:
    pem = issue(OLD.create_child_ca(), left, lifetime).private_key_and_cert_chain_pem.bytes().decode()
    found = read_expiries([CertificateFile("own", pem, is_chain=True)], NOW, {})
    assert found == [Expiry("own", NOW + left * DAY, is_near)]


def test_a_service_has_its_own_files_and_a_broken_one_hides_no_other(
    clean_environment: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    (tmp_path / "ca").write_bytes(authority_pem(OLD, 5))
    (tmp_path / "junk").write_bytes(b"\xff-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----")
    files = {"SUPPORT_IMAP": "gone", "SUPPORT_SMTP": "junk", "SUPPORT_OAUTH": "ca", "STATUS_WEBHOOK": "ca"}
    for name, file in files.items():
        clean_environment.setenv(f"GARANT_{name}_CA_FILE", str(tmp_path / file))
    found = read_expiries(list_common_sources("support", None), NOW, {})
    assert [one.name for one in found if "GARANT" in one.name] == ["GARANT_SUPPORT_OAUTH_CA_FILE"]


def test_the_database_s_certificate_is_seen_without_a_login_and_remembered(tmp_path: Path) -> None:
    (ca := tmp_path / "ca").write_bytes(authority_pem(OLD, 200))
    name, shown = "GARANT_BILLING_DATABASE_URL", dict[str, bytes]()
    wanted = {Expiry(name, NOW + 3 * DAY, True), Expiry(f"{name} (sslrootcert)", NOW + 200 * DAY, False)}
    with tls_server(issue(OLD, 3)) as (url, received):
        sources = list_common_sources("billing", None, f"{url}?sslrootcert={quote(str(ca))}")
        assert set(read_expiries(sources, NOW, shown)) >= wanted
    assert not received
    assert set(read_expiries(sources, NOW, shown)) >= wanted


def test_an_agent_has_the_authorities_of_its_checks(tmp_path: Path) -> None:
    (ca := tmp_path / "ca").write_bytes(authority_pem(OLD, 5))
    checks = [
        {"kind": "https", "ca_file": str(ca)},
        {"kind": "https", "port": 8443, "ca_pem": authority_pem(NEW, 50).decode()},
    ]
    shop = {"target": "shop", "name": "Shop", "host": "shop.example", "checks": checks}
    sources = list_authorities(Configuration.model_validate({"locations": ["geneva"], "targets": [shop]}))
    assert read_expiries(sources, NOW, {}) == [
        Expiry(f"ca_file {ca}", NOW + 5 * DAY, True),
        Expiry("ca_pem shop #2", NOW + 50 * DAY, False),
    ]
