"""Signs webhook calls according to Standard Webhooks (standardwebhooks.com), so that receivers can verify
them with any library for that standard."""

from __future__ import annotations

import base64
import hmac
from hashlib import sha256


def signed_headers(secret: str, call: str, seconds: int, body: bytes) -> dict[str, str]:
    """Returns the signed headers for the webhook call with the id `call`, posted at Unix time `seconds`.
    `secret` is "whsec_" followed by base64. Raises ValueError if the base64 is invalid."""
    key = base64.b64decode(secret.removeprefix("whsec_"), validate=True)
    signed = f"{call}.{seconds}.".encode() + body
    signature = base64.b64encode(hmac.new(key, signed, sha256).digest()).decode()
    return {
        "content-type": "application/json",
        "webhook-id": call,
        "webhook-timestamp": str(seconds),
        "webhook-signature": f"v1,{signature}",
    }
