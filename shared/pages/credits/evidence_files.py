"""Fetches a customer's evidence file from the status service, which builds, caches and signs it."""

import re
from typing import NamedTuple

from fastapi.responses import Response

from garant.client import RequestRefused, ServiceClient
from garant.client.endpoint import Endpoint
from garant.client.status.evidence import SignedEvidence
from garant.client.tokens import TokenMissing
from garant.time import HOUR, SECOND, format_instant

_TIMEOUT_S = 60.0


class EvidenceTask(NamedTuple):
    """The file, or the `problem` that only staff may see. While the file is being built, both are empty."""

    evidence: SignedEvidence | None
    problem: str = ""


def request_evidence(
    status: ServiceClient, endpoint: Endpoint[SignedEvidence | None], account: str, waited_ms: int, wait: bool
) -> EvidenceTask:
    """Asks for a file with everything that was recorded before the person's first request, `waited_ms` ago
    but at most an hour. With `wait`, waits briefly for it. The file is unsigned if status cannot sign."""
    waited_s = min(waited_ms, HOUR) / SECOND + 1 if waited_ms > 0 else 0  # 1 s for the request to arrive
    try:
        return EvidenceTask(
            status.call(
                endpoint, account, waited_s=waited_s, wait=wait, or_unsigned=True, timeout_s=_TIMEOUT_S
            )
        )
    except (RequestRefused, TokenMissing) as error:
        return EvidenceTask(None, str(error))


def evidence_download(account: str, evidence: SignedEvidence) -> Response:
    """Returns a response that makes the browser download the account's evidence file."""
    name = (
        f"evidence-{re.sub(r'[^A-Za-z0-9_-]+', '-', account)}-{format_instant(evidence.through)[:10]}"
        f"{'' if evidence.is_signed else '-unsigned'}.jsonl"
    )
    headers = {"Content-Disposition": f'attachment; filename="{name}"', "Cache-Control": "no-store"}
    return Response(evidence.content, media_type="application/jsonl", headers=headers)
