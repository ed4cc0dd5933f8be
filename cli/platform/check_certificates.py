"""Tells `garant platform check` which certificates have expired or soon will."""

from __future__ import annotations

from cli.platform.check_settings import ServiceInputs
from garant.time import format_instant
from services.probe.configuration.agents_file import Configuration
from services.probe.configuration.authorities import list_authorities
from services.support.mail.server_certificates import list_mail_servers
from services.support.settings import SupportSettings
from shared.clock import wall_clock
from shared.runtime.diagnosis import Diagnosis
from shared.security.certificate_sources import CertificateFile
from shared.security.certificate_watch import RUNBOOK, read_expiries
from shared.service.certificates import list_common_sources


def diagnose_certificates(inputs: ServiceInputs, no_outside: bool) -> list[Diagnosis]:
    """Returns a warning for each of the service's certificates that has expired or soon will. It returns no
    errors: if an expired certificate breaks a connection, the check of that connection reports the error."""
    sources, now = list_common_sources(inputs.service, inputs.kafka, inputs.database_url or ""), wall_clock()
    if isinstance(inputs.settings, Configuration):
        sources += list_authorities(inputs.settings)
    if isinstance(inputs.settings, SupportSettings) and not no_outside:
        sources += list_mail_servers(inputs.settings)
    if inputs.mistakes:  # its servers may not answer
        sources = [one for one in sources if isinstance(one, CertificateFile)]
    return [
        Diagnosis(
            "warning",
            f"{one.name} {'expires' if one.at > now else 'expired'} at {format_instant(one.at)}: renew it "
            f"({RUNBOOK}).",
        )
        for one in read_expiries(sources, now, {})
        if one.is_near
    ]
