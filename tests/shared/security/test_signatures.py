"""Signed files, as Garant and openssl check them."""

import subprocess

import pytest
from cryptography.hazmat.primitives.asymmetric.ed448 import Ed448PrivateKey
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from garant.errors import OperatorError
from garant.events.codec import decode_line
from shared.security.signatures import BadSignature, key_id, public_pem, read_public_keys, sign, verify

KEY, OTHER = (Ed25519PrivateKey.from_private_bytes(bytes([n]) * 32) for n in (1, 2))
PUBLIC = KEY.public_key()
CLOCK = b'{"recorded_at":"2027-01-05T10:00:00.000Z","event":{"type":"ClockAdvanced"}}\n'


@pytest.mark.needs("openssl")
def test_openssl_checks_the_signature_and_prints_the_id_of_the_key(tmp_path):
    (tmp_path / "file").write_bytes(sign(CLOCK, KEY))
    (tmp_path / "key.pem").write_text(public_pem(PUBLIC))
    script = r"""
        sed '$d' file > content
        sed -n '$s/.*"signature":"\(.*\)"}/\1/p' file | openssl base64 -d -A > signature
        openssl pkeyutl -verify -pubin -inkey key.pem -rawin -in content -sigfile signature
        openssl pkey -pubin -in key.pem -outform DER | openssl sha256
    """
    printed = subprocess.check_output(["/bin/sh", "-ec", script], cwd=tmp_path, text=True)
    assert "Verified Successfully" in printed
    assert printed.split()[-1] == key_id(PUBLIC)


@pytest.mark.parametrize("content", [CLOCK, b'{"month":"2027-01"}\n'])
def test_any_key_of_a_pem_file_verifies_and_no_byte_can_change(content):
    keys = read_public_keys(
        f"{public_pem(OTHER.public_key())}old\n{public_pem(PUBLIC)}".replace("\n", "\r\n")
    )
    signed = sign(content, KEY)
    assert verify(signed, keys) == (content, key_id(PUBLIC))
    for at in range(len(signed)):
        for instead in (bytes([signed[at] ^ 1]), b" " + signed[at : at + 1]):
            with pytest.raises(BadSignature):
                verify(signed[:at] + instead + signed[at + 1 :], keys)


def test_the_signature_line_of_a_replay_file_repeats_its_clock_line():
    clock, signature = sign(CLOCK, KEY).splitlines()
    assert decode_line(signature) == decode_line(clock)


@pytest.mark.parametrize(
    ("file", "why"),
    [(b"", "not signed"), (sign(CLOCK, KEY) + CLOCK, "not signed"), (sign(CLOCK, OTHER), "did not give")],
)
def test_a_refusal_says_why(file, why):
    with pytest.raises(BadSignature, match=why):
        verify(file, [PUBLIC])


def test_a_pem_file_that_is_empty_cut_short_or_of_another_algorithm_is_refused():
    for pem in ("", (public_pem(PUBLIC) * 2)[:-30], public_pem(Ed448PrivateKey.generate().public_key())):
        with pytest.raises(OperatorError, match="not a PEM file"):
            read_public_keys(pem)
