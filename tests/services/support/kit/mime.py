"""Builds the parts of incoming emails and of bounces."""

from __future__ import annotations

from base64 import b64encode
from hashlib import sha256
from typing import Any


def answer(files: dict[str, bytes], text: str | None = "See the files.") -> dict[str, Any]:
    attachments = [{"name": name, "content": b64encode(data).decode()} for name, data in files.items()]
    return {"text": text, "attachments": attachments}


def leaf(kind: str, body: str, *headers: str) -> str:
    return "\r\n".join([f"Content-Type: {kind}", *headers, "", body])


def multi(kind: str, *parts: str) -> str:
    boundary = sha256(repr(parts).encode()).hexdigest()[:8]
    body = "".join(f"--{boundary}\r\n{one}\r\n" for one in parts) + f"--{boundary}--"
    return leaf(f"multipart/{kind}; boundary={boundary}", body)


def plain(text: str) -> str:
    return leaf("text/plain; charset=utf-8", text)


def html(text: str) -> str:
    return leaf("text/html; charset=utf-8", f"<html><head></head><body>{text}</body></html>")


FILE = leaf("application/pdf; name=a.pdf", "%PDF", "Content-Disposition: inline; filename=a.pdf")


def part(body: bytes, *headers: bytes) -> bytes:
    return b"--b\r\n" + b"\r\n".join(headers) + b"\r\n\r\n" + body + b"\r\n"


def report(*blocks: bytes, original: bytes = b"Message-ID: <reply.T-1@garant.example>") -> bytes:
    """A delivery report (RFC 3464) about `blocks`, one for each recipient."""
    status = b"\r\n\r\n".join((b"Reporting-MTA: dns; mx.demo.example", *blocks))
    return (
        b"Return-Path: <>\r\nFrom: MAILER-DAEMON@demo.example\r\nSubject: Undelivered\r\n"
        b'Content-Type: multipart/report; report-type=delivery-status; boundary="b"\r\n\r\n'
        + part(b"It did not arrive.", b"Content-Type: text/plain")
        + part(status, b"Content-Type: message/delivery-status")
        + part(original + b"\r\nSubject: x\r\n\r\nbody", b"Content-Type: message/rfc822")
        + b"--b--\r\n"
    )


FAILED = (
    b"Final-Recipient: rfc822; anna@demo.example\r\n"
    b"Action: failed\r\nStatus: 5.1.1\r\nDiagnostic-Code: smtp; 550 5.1.1 no such\r\n user"
)
