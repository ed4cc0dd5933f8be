"""Lists the certificate authorities that an agent is set to trust. If one expires, the targets that depend on
it count as down."""

from __future__ import annotations

from pathlib import Path

from services.probe.checks.web.config import Http
from services.probe.configuration.agents_file import Configuration
from shared.security.certificate_sources import CertificateFile


def list_authorities(configuration: Configuration) -> list[CertificateFile]:
    """Returns each `ca_file` and `ca_pem` once. A `ca_pem` is labelled with the first check that uses it."""
    files, texts = {source.ca_file for source in configuration.prometheus}, dict[str, str]()
    for target in configuration.targets:
        for number, check in enumerate(target.checks, 1):
            if isinstance(check, Http):
                files.add(check.ca_file)
                if check.ca_pem:
                    texts.setdefault(check.ca_pem, f"ca_pem {target.target} #{number}")
    return [
        *(CertificateFile(f"ca_file {file}", Path(file)) for file in files if file),
        *(CertificateFile(name, pem) for pem, name in texts.items()),
    ]
