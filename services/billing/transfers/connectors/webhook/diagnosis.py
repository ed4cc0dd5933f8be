"""Checks billing's webhook without posting a credit."""

from __future__ import annotations

import requests

from services.billing.transfers.connectors.webhook.connector import WebhookSettings
from shared.runtime.diagnosis import Diagnosis
from shared.web.webhook_signature import signed_headers

_TIMEOUT_S = 10
_URL = "GARANT_BILLING_WEBHOOK_URL"


def diagnose(settings: WebhookSettings) -> list[Diagnosis]:
    try:
        signed_headers(settings.secret.get_secret_value(), "", 0, b"")
    except ValueError:
        return [Diagnosis("error", "set GARANT_BILLING_WEBHOOK_SECRET to whsec_ and a key in base64.")]
    return [_try_address(settings.url)]


def _try_address(url: str) -> Diagnosis:
    """Checks that a server answers at `url`. The result never quotes the URL, which may contain a secret."""
    try:
        answer = requests.head(url, timeout=_TIMEOUT_S, allow_redirects=False)
    except requests.exceptions.SSLError:
        return Diagnosis(
            "error", "its certificate is not trusted: renew it, or set REQUESTS_CA_BUNDLE to its authority."
        )
    except (requests.ConnectionError, requests.Timeout) as error:
        return Diagnosis("warning", f"no answer ({type(error).__name__}): check {_URL} and the network.")
    except requests.RequestException:
        return Diagnosis("error", f"set {_URL} to an address that begins with https://.")
    if answer.is_redirect:
        return Diagnosis(
            "warning", f"it redirects, and credits do not follow: set {_URL} to the new address."
        )
    if answer.status_code in (502, 503, 504):
        return Diagnosis("warning", f"it answers {answer.status_code}: start the system behind it.")
    return Diagnosis("ok", "the server answers; only a credit proves path and secret")
