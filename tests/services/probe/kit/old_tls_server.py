"""A TLS 1.2 server from before secure renegotiation (RFC 5746), which OpenSSL cannot be told to be.

It knows one suite, TLS_RSA_WITH_AES_128_GCM_SHA256, and answers one request.
"""

import hashlib
import hmac
import os

from cryptography.hazmat.primitives.asymmetric.padding import PKCS1v15
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

VERSION = b"\x03\x03"
CHANGE_CIPHER, HANDSHAKE, DATA = b"\x14", b"\x16", b"\x17"


def sized(data, width):
    return len(data).to_bytes(width) + data


def expand(secret, seed, length):
    output, link = b"", seed
    while len(output) < length:
        link = hmac.digest(secret, link, "sha256")
        output += hmac.digest(secret, link + seed, "sha256")
    return output[:length]


def serve_without_secure_renegotiation(leaf, answer):
    def serve(connection):
        incoming = connection.makefile("rb")

        def receive():
            header = incoming.read(5)
            if header[:1] not in (CHANGE_CIPHER, HANDSHAKE, DATA):
                raise ConnectionError
            return incoming.read(int.from_bytes(header[3:]))

        def send(kind, data):
            connection.sendall(kind + VERSION + sized(data, 2))

        def send_encrypted(number, kind, data):
            sequence = number.to_bytes(8)
            header = sequence + kind + VERSION + len(data).to_bytes(2)
            send(kind, sequence + AESGCM(keys[16:32]).encrypt(keys[36:40] + sequence, data, header))

        def finished(label):
            digest = hashlib.sha256(transcript).digest()
            return b"\x14" + sized(expand(master, label + b" finished" + digest, 12), 3)

        with incoming:
            transcript = receive()
            theirs, ours = transcript[6:38], os.urandom(32)
            hello = b"\x02" + sized(VERSION + ours + b"\x00\x00\x9c\x00", 3)
            flight = hello + b"\x0b" + sized(sized(sized(leaf.der, 3), 3), 3) + b"\x0e\x00\x00\x00"
            send(HANDSHAKE, flight)
            key_exchange = receive()
            transcript += flight + key_exchange
            master = expand(
                leaf.key.decrypt(key_exchange[6:], PKCS1v15()), b"master secret" + theirs + ours, 48
            )
            keys = expand(master, b"key expansion" + ours + theirs, 40)
            receive(), receive()  # the client's ChangeCipherSpec and Finished
            transcript += finished(b"client")
            send(CHANGE_CIPHER, b"\x01")
            send_encrypted(0, HANDSHAKE, finished(b"server"))
            receive()
            send_encrypted(1, DATA, answer)

    return serve
