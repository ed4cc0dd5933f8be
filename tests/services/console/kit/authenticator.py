"""A WebAuthn authenticator with one credential, for tests that need no browser."""

from __future__ import annotations

import json
import secrets
from hashlib import sha256
from typing import Any

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from fido2.cose import ES256
from fido2.utils import websafe_encode
from fido2.webauthn import AttestationObject, AttestedCredentialData, AuthenticatorData

_FLAG = AuthenticatorData.FLAG


class Authenticator:
    """Answers options as a browser at `origin` would. Without `verifies_user`, it asks for no PIN."""

    def __init__(self, origin: str) -> None:
        self.origin, self.verifies_user = origin, True
        self.id, self.key = secrets.token_bytes(16), ec.generate_private_key(ec.SECP256R1())

    def create(self, options: dict[str, Any]) -> str:
        public_key = ES256.from_cryptography_key(self.key.public_key())
        credential = AttestedCredentialData.create(bytes(16), self.id, public_key)
        data = self._describe(options["rp"]["id"], _FLAG.AT, credential)
        attestation = AttestationObject.create("none", data, {})
        return self._answer(
            clientDataJSON=self._client_data("create", options), attestationObject=attestation
        )

    def get(self, options: dict[str, Any]) -> str:
        client_data, data = self._client_data("get", options), self._describe(options["rpId"])
        signature = self.key.sign(data + sha256(client_data).digest(), ec.ECDSA(hashes.SHA256()))
        return self._answer(clientDataJSON=client_data, authenticatorData=data, signature=signature)

    def _describe(self, host: str, flags: int = 0, credential: bytes = b"") -> AuthenticatorData:
        flags |= _FLAG.UP | (_FLAG.UV if self.verifies_user else 0)
        return AuthenticatorData.create(sha256(host.encode()).digest(), flags, 0, credential)

    def _client_data(self, method: str, options: dict[str, Any]) -> bytes:
        values = {"type": f"webauthn.{method}", "challenge": options["challenge"], "origin": self.origin}
        return json.dumps(values).encode()

    def _answer(self, **fields: bytes) -> str:
        response = {name: websafe_encode(value) for name, value in fields.items()}
        return json.dumps({"rawId": websafe_encode(self.id), "response": response})
