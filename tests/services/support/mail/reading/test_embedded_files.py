"""Files inside other parts of an email are its attachments, and so are the parts that cannot be opened."""

from __future__ import annotations

import base64

import pytest
import trustme
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.serialization import pkcs7

from services.support.mail.reading import attachments
from services.support.mail.reading.attachments import (
    count_attachments,
    download_attachment,
    list_attachments,
)
from services.support.mail.reading.parse_email import parse_email
from tests.kit.memory import memory_below
from tests.services.support.kit.mime import FILE, html, leaf, multi, plain

PICTURE = b"\x89PNG\xfb\xff\xfe"
URL = f"data:image/png;base64,{base64.b64encode(PICTURE).decode()}"


def sign(content: str, kind: str) -> str:
    signer = trustme.CA()
    key = serialization.load_pem_private_key(signer.private_key_pem.bytes(), None)
    certificate = x509.load_pem_x509_certificate(signer.cert_pem.bytes())
    builder = pkcs7.PKCS7SignatureBuilder(content.encode())
    builder = builder.add_signer(certificate, key, hashes.SHA256())  # type: ignore[arg-type]
    data = builder.sign(serialization.Encoding.DER, [pkcs7.PKCS7Options.Binary])
    return leaf(kind, base64.encodebytes(data).decode(), "Content-Transfer-Encoding: base64")


def read_files(email: str) -> list[tuple[str, bytes]]:
    raw = email.encode()
    files = [(one.name, download_attachment(raw, one.number).body) for one in list_attachments(raw)]
    assert parse_email(raw).attachments == len(files)
    return files


@pytest.mark.parametrize("kind", ["pkcs7-mime", "x-pkcs7-mime", "octet-stream"])
def test_text_and_files_inside_a_signature_are_found(kind: str) -> None:
    email = sign(multi("mixed", html(f'See<img src="{URL}">'), FILE), f"application/{kind}; name=smime.p7m")
    wrapper, *inside = read_files(email)
    assert (wrapper[0], inside) == ("smime.p7m", [("a.pdf", b"%PDF"), ("pasted-1.png", PICTURE)])
    assert parse_email(email.encode()).text == "See"


def test_a_signed_document_is_a_file_and_not_text() -> None:
    email = multi("mixed", plain("See"), sign("%PDF", "application/pkcs7-mime; name=order.pdf.p7m"))
    assert [name for name, _ in read_files(email)] == ["order.pdf.p7m"]
    assert parse_email(email.encode()).text == "See"


@pytest.mark.parametrize(
    "markup",
    [
        f'<img src="{URL}">' * 2,
        f"<IMG SRC={URL}>",
        f"<img src='{URL[:26]}\r\n{URL[26:].replace('/', '&#47;').replace('=', '%3D')}'>",
        f'<p style="background: url(&quot;{URL}&quot;)">',
        '<img src="data:image/png,%89PNG%fb%ff%fe"><img src="data:"> data:image/gif,text',
    ],
)
def test_a_pasted_picture_is_listed_after_the_other_files(markup: str) -> None:
    email = multi("mixed", multi("alternative", plain("See"), html(markup)), FILE)
    assert read_files(email) == [("a.pdf", b"%PDF"), ("pasted-1.png", PICTURE)]


@pytest.mark.parametrize("kind", ["pkcs7-mime; smime-type=enveloped-data", "ms-tnef", "pgp-encrypted"])
def test_a_part_that_cannot_be_opened_is_a_file(kind: str) -> None:
    assert read_files(leaf(f"application/{kind}; name=a", "closed")) == [("a", b"closed")]


def test_parts_that_are_nested_too_deeply_are_a_file() -> None:
    email = FILE
    for _ in range(25):
        email = multi("mixed", email)
    ((_, content),) = read_files(email)
    assert FILE.encode() in content


@pytest.mark.slow
@pytest.mark.parametrize("is_signed", [False, True])
def test_a_large_pasted_file_takes_little_memory(is_signed: bool) -> None:
    email = html(f'<img src="data:image/svg+xml,{"%20&lt;😀 a long text" * 90_000}">')
    raw = (sign(email, "application/pkcs7-mime") if is_signed else email).encode()
    with memory_below(4 * len(raw)):
        content = download_attachment(raw, count_attachments(raw)).body
    assert content == " <😀 a long text".encode() * 90_000


def test_a_signature_and_its_content_are_not_in_memory_together() -> None:
    content = leaf("application/pdf; name=a.pdf", "%PDF " * 1_000_000)
    raw = sign(content, "application/pkcs7-mime").encode()
    with memory_below(len(content) * 3 // 2):
        assert [one.name for one in list_attachments(raw)] == ["", "a.pdf"]


def test_parts_that_are_too_large_to_open_are_files(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(attachments, "_OPENED_MOST", 60)
    page = f'<img src="{URL}">'
    email = multi(
        "mixed", *[leaf("text/html", page)] * 2, sign(FILE, "application/pkcs7-mime; name=smime.p7m")
    )
    assert read_files(email)[1:] == [("pasted-1.png", PICTURE), ("message.html", page.encode())]
