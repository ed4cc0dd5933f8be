"""Signs webhook calls as Standard Webhooks are signed (standardwebhooks.com), so that receivers can check
them with any library for these."""

from __future__ import annotations

import base64
import hmac
from hashlib import sha256


def signed_headers(secret: str, call: str, seconds: int, body: bytes) -> dict[str, str]:
    """The headers of a call with the id `call`, posted at `seconds` since the epoch. `secret` is whsec_ and
    base64. Raises ValueError for another secret."""
    key = base64.b64decode(secret.removeprefix("whsec_"), validate=True)
    signed = f"{call}.{seconds}.".encode() + body
    signature = base64.b64encode(hmac.new(key, signed, sha256).digest()).decode()
    return {
        "content-type": "application/json",
        "webhook-id": call,
        "webhook-timestamp": str(seconds),
        "webhook-signature": f"v1,{signature}",
    }
