"""A PostgreSQL that asks for TLS."""

from __future__ import annotations

import socketserver
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import trustme

from cli.local.ports import HOST

TLS_REQUEST = (8).to_bytes(4) + (80_877_103).to_bytes(4)
"""PostgreSQL's SSLRequest."""


@contextmanager
def tls_server(certificate: trustme.LeafCert | None) -> Iterator[tuple[str, bytearray]]:
    """A server that speaks PostgreSQL's protocol up to TLS, which it refuses without a certificate. Returns
    its URL, and what it gets from clients that trust it."""
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    if certificate is not None:
        certificate.configure_cert(context)
    received = bytearray()

    class Connection(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            assert self.request.recv(8) == TLS_REQUEST
            self.request.sendall(b"N" if certificate is None else b"S")
            if certificate is not None:
                with suppress(OSError), context.wrap_socket(self.request, server_side=True) as trusted:
                    received.extend(trusted.recv(1_000))

    with socketserver.ThreadingTCPServer((HOST, 0), Connection) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.02,))
        thread.start()
        try:
            yield f"postgresql://me:secret@{HOST}:{server.server_address[1]}/x", received
        finally:
            server.shutdown()
            thread.join()
