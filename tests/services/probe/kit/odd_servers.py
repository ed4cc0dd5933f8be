"""The odd servers, each with what the check and Chromium make of it.

The check is up exactly where Chromium says "ok". Every other row says `why` they differ.
"""

import contextlib
import gzip
import socket
import ssl
import zlib
from dataclasses import dataclass, field

from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.serialization import Encoding, pkcs7

from tests.services.probe.kit.certificates import issue, server_context
from tests.services.probe.kit.loopback import (
    PAGE,
    answer,
    data_frame,
    forever,
    frame,
    hang,
    headers_frames,
    pause,
    redirect,
    reset,
    responds,
    routes,
    sends,
    speaks_http2,
)
from tests.services.probe.kit.old_tls_server import serve_without_secure_renegotiation

HOST = "app.garant.test"
HOSTS = ["*.garant.test"]
OK = sends(answer())
HEAD = b"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\n"
CHUNKED = HEAD + b"Transfer-Encoding: chunked\r\n\r\n"
LENGTH = f"Content-Length: {len(PAGE)}"
WELCOME = {"contains": "Welcome"}


@dataclass
class Row:
    """`check` is the outcome, and after a comma the reason or warning. `waits`: Chromium is asked last.

    `server` is a handler or the bytes to answer with; or `start` starts it and returns the port.
    """

    name: str
    server: object
    check: str = "up"
    chromium: str = "ok"
    why: str = ""
    tls: object = None
    options: dict = field(default_factory=dict)
    host: str = HOST
    waits: bool = False
    start: object = None
    silent_first: bool = False


def chunk(data):
    return b"%x\r\n%s\r\n" % (len(data), data)


def packed(encoding, body):
    return answer(f"Content-Encoding: {encoding}", body=body)


def answers():
    """Answers in every legal form, and what browsers put up with. Each must yield the page's text."""
    zipped = gzip.compress(PAGE)
    bytewise = [
        step for byte in CHUNKED[-12:] + b"7\r\nWelcome\r\n0\r\n\r\n" for step in (bytes([byte]), pause)
    ]
    for name, server in {
        "plain": answer(),
        "a header of 100 kB": answer("Content-Security-Policy: img-src " + "a.test " * 14_000),
        "long cookies": answer(*(f"Set-Cookie: c{n}={'x' * 4_000}; Path=/else" for n in range(20))),
        "2,000 headers": answer(*(f"X-{n}: {n}" for n in range(2_000))),
        "a reason phrase of 10 kB": answer(status="200 " + "O" * 10_000),
        "bare LF": answer().replace(b"\r\n", b"\n"),
        "a folded line": answer("Content-Encoding:", "\tgzip", body=zipped),
        "leading blank lines": b"\r\n\r\n" + answer(),
        "a byte order mark before the status": b"\xef\xbb\xbf" + answer(),
        "no reason phrase": answer(status="200"),
        "blanks before the status": answer(status="  200  OK"),
        "http in lower case": answer().replace(b"HTTP", b"http"),
        "HTTP/1.0": b"HTTP/1.0 200 OK\r\n\r\n" + PAGE,
        "HTTP/2 in the status line": answer().replace(b"HTTP/1.1", b"HTTP/2"),
        "status 299": answer(status="299 Fine"),
        "interim answers": b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 102 Wait\r\n\r\n" + answer(),
        "early hints": b"HTTP/1.1 103 Early Hints\r\nX-Hint: " + b"x" * 9_000 + b"\r\n\r\n" + answer(),
        "a line without a colon": answer("Warning in line 3"),
        "a blank before the colon": answer("Content-Encoding : gzip", body=zipped),
        "bytes that are not ASCII in a header": answer("X-City: Z\xfcrich", "X-\xe9: 1"),
        "the same length twice": answer(LENGTH),
        "a length that is no number": HEAD + b"Content-Length: many\r\n\r\n" + PAGE,
        "a negative length": HEAD + b"Content-Length: -1\r\n\r\n" + PAGE,
        "more than the length": answer() + b"and more",
        "a body until the close": HEAD + b"\r\n" + PAGE,
        "a connection that stays open": sends(answer(), hang),
        "chunks with extensions and trailers": CHUNKED + b"3;a=b\r\nWel\r\n04 \r\ncome\r\n0\r\nX: 1\r\n\r\n",
        "chunks with bare LF": CHUNKED + b"7\nWelcome\n0\n\n",
        "chunks and a wrong length": HEAD
        + b"Content-Length: 999"
        + CHUNKED[len(HEAD) - 2 :]
        + chunk(PAGE)
        + chunk(b""),
        "chunks announced in HTTP/1.0": CHUNKED.replace(b"1.1", b"1.0") + PAGE,
        "byte by byte": sends(CHUNKED[:-12], *bytewise),
        "gzip": packed("gzip", zipped),
        "gzip with a file name": packed("x-gzip", zipped[:3] + b"\x08" + zipped[4:10] + b"a\0" + zipped[10:]),
        "gzip twice": packed("gzip, gzip", gzip.compress(zipped)),
        "gzip without its end": packed("gzip", zipped[:-8]),
        "gzip with a wrong checksum": packed("gzip", zipped[:-8] + bytes(8)),
        "gzip and then junk": packed("gzip", zipped + b"\n\n"),
        "deflate": packed("deflate", zlib.compress(PAGE)),
        "deflate without its wrapper": packed("deflate", zlib.compress(PAGE, wbits=-15)),
        "an encoding that is none": packed("UTF-8", PAGE),
        "a body of 3 MB": answer(body=PAGE + b" " * 3_000_000),
        "a redirect status without a place": answer(status="302 Found"),
    }.items():
        yield Row(name, server, options=WELCOME)
    yield Row("an empty body", answer(body=b""))
    yield Row("a close in place of the blank line", HEAD)
    stays = "there is no page to show, and health endpoints answer so"
    yield Row("status 204", sends(b"HTTP/1.1 204 No\r\n\r\n", hang), "up", "ERR_ABORTED", stays)
    yield Row("status 304", b"HTTP/1.1 304 Same\r\nContent-Length: 9\r\n\r\n", "up", "ERR_ABORTED", stays)


def broken_answers():
    for status in (403, 404, 429, 500, 503):
        yield Row(
            f"status {status}", answer(status=f"{status} No"), f"down, status {status}", f"status {status}"
        )
    yield Row("refused", None, "down, refused", "ERR_CONNECTION_REFUSED", start=lambda net: net.refuse())
    yield Row("no answer", b"", "down, closed without an answer", "ERR_EMPTY_RESPONSE")
    yield Row("a reset", sends(reset), "down, reset", "ERR_CONNECTION_RESET")
    yield Row("another protocol", b"SSH-2.0-OpenSSH\r\n", "down, not http", "ERR_INVALID_HTTP_RESPONSE")
    yield Row("three blank lines", b"\r\n" * 3 + answer(), "down, not http", "ERR_INVALID_HTTP_RESPONSE")
    for name, server, error in [
        ("headers of 300 kB", answer("X: " + "x" * 300_000), "RESPONSE_HEADERS_TOO_BIG"),
        ("two lengths", answer("Content-Length: 5"), "RESPONSE_HEADERS_MULTIPLE_CONTENT_LENGTH"),
        ("two places", redirect("/a", "Location: /b"), "RESPONSE_HEADERS_MULTIPLE_LOCATION"),
        ("a null in a header", answer("X: a\0b"), "INVALID_HTTP_RESPONSE"),
    ]:
        yield Row(name, server, "down, headers not valid", f"ERR_{error}")
    for name, server, error in [
        ("less than the length", answer()[:-10], "CONTENT_LENGTH_MISMATCH"),
        ("headers and a close", answer()[: -len(PAGE)], "CONTENT_LENGTH_MISMATCH"),
        ("no last chunk", CHUNKED + chunk(PAGE), "INCOMPLETE_CHUNKED_ENCODING"),
        ("no line after the last chunk", CHUNKED + chunk(PAGE) + b"0\r\n", "INCOMPLETE_CHUNKED_ENCODING"),
        ("a reset in the body", sends(answer()[:-10], reset), "CONNECTION_RESET"),
    ]:
        yield Row(name, server, "down, body cut short", f"ERR_{error}")
    for name, server, error in [
        ("chunks that are none", CHUNKED + PAGE + b"\r\n", "INVALID_CHUNKED_ENCODING"),
        ("gzip that is none", packed("gzip", PAGE), "CONTENT_DECODING_FAILED"),
        ("damaged gzip", packed("gzip", gzip.compress(PAGE)[:10] + b"\xff" * 40), "CONTENT_DECODING_FAILED"),
    ]:
        yield Row(name, server, "down, body not valid", f"ERR_{error}")
    empty = "Chromium takes whatever has come for the whole answer, and shows an empty page"
    yield Row("half a status line", b"HTTP/1.1 200", "down, not http", "ok", empty)


def endless_answers():
    shown = "the page is there or on its way, although it never ends"
    events = b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\ndata: 1\n\n"
    for row in [
        Row("silence", sends(hang), "down, timeout", "nothing"),
        Row(
            "a body that never arrives", sends(answer()[: -len(PAGE)], hang), "down, body stalled", "nothing"
        ),
        Row("chunks that never arrive", sends(CHUNKED, hang), "down, body stalled", "nothing"),
        Row("half a page", sends(CHUNKED, chunk(PAGE[:40]), hang), "down, body stalled", "loading"),
        Row(
            "a trickle",
            sends(HEAD, b"Content-Length: 99999\r\n\r\n", forever(b" ", 0.25)),
            "down, body stalled",
            "loading",
        ),
        Row(
            "a page without a close",
            sends(HEAD, b"\r\n", PAGE, hang),
            "up, body not finished",
            "loading",
            shown,
        ),
        Row(
            "an endless stream",
            sends(CHUNKED, forever(chunk(b"<!-- nothing to draw -->"), 0.25)),
            "up, body not finished",
            "loading",
            shown,
        ),
        Row("a silent stream of events", sends(events, hang), "up", "loading", shown),
    ]:
        row.waits = True
        yield row


def redirects(root):
    tls = server_context(issue("app", root, hosts=HOSTS))
    expired = server_context(issue("app", root, hosts=HOSTS, days=(-9, -1)))

    def to_https(server, context):
        return lambda net: net.serve(
            sends(redirect(f"https://{HOST}:{net.serve(server, context)}/", status=301))
        )

    def cookie_check(line):
        return responds(lambda r: answer() if "seen=1" in r else redirect("/", f"Set-Cookie: seen=1{line}"))

    def chain(hops):
        return routes({f"/{n or ''}": redirect(f"/{n + 1}") for n in range(hops)} | {f"/{hops}": answer()})

    def own_origin(request):
        host = request.partition("Host: ")[2].split()[0]
        return answer() if "GET /app " in request else redirect(f"HTTP://{host.upper()}/app#top")

    loop = "down, redirect loop", "ERR_TOO_MANY_REDIRECTS"
    bad_gateway = answer(status="502 Bad Gateway")
    for status in (301, 302, 303, 307, 308):
        pages = routes({"/": redirect("/app", status=status), "/app": bad_gateway})
        yield Row(f"{status} to a 502", pages, "down, status 502 after a redirect", "status 502")
    for location, target in {
        "a/../b/./c?x=1": "/b/c?x=1",
        "?lang=de": "/?lang=de",
        "/a//b": "/a//b",
        "\\a\\b": "/a/b",
        "/z\xc3\xbcrich west?q=\xc3\xa9 %41": "/z%C3%BCrich%20west?q=%C3%A9%20%41",
    }.items():
        pages = routes({"/": redirect(location), target: answer()})
        yield Row(f"a redirect to {target}", pages, options=WELCOME)
    yield Row("a redirect with the origin in upper case", responds(own_origin), options=WELCOME)
    refresh = b'<META http-equiv="Refresh" content="0; URL=\'/app?a=1&amp;b=2\'">'
    inert = b"<noscript>%s</noscript><!-- %s --><script>`%s`</script>" % ((refresh,) * 3)
    broken = "down, status 502 after a redirect", "status 502"
    for name, first, *expected in [
        ("a meta refresh to a 502", answer(body=refresh), *broken),
        ("a Refresh header to a 502", answer("Refresh: 0;url=/app?a=1&b=2"), *broken),
        ("a meta refresh that does not count", answer(body=inert + PAGE)),
    ]:
        yield Row(name, routes({"/": first, "/app?a=1&b=2": bad_gateway}), *expected, waits=True)
    yield Row("19 redirects", chain(19), options=WELCOME)
    yield Row("20 redirects", chain(20), *loop)
    yield Row("a redirect to itself", redirect("/"), *loop)
    yield Row("a loop of two", routes({"/": redirect("/a"), "/a": redirect("/")}), *loop)
    yield Row(
        "a redirect to no URL", redirect("http://[/"), "down, redirect not valid", "ERR_INVALID_REDIRECT"
    )
    yield Row("a cookie check", cookie_check("; HttpOnly; SameSite=Lax"), host="c1.garant.test")
    yield Row("a cookie for the domain", cookie_check("; Domain=.cookie.test"), host="c2.cookie.test")
    yield Row(
        "a cookie whose age beats its date",
        cookie_check("; Max-Age=60; Expires=Thu, 01 Jan 1970 00:00:00 GMT"),
        host="c3.garant.test",
    )
    yield Row("a secure cookie", cookie_check("; Secure"), tls=tls, host="c4.garant.test")
    yield Row("a secure cookie without TLS", cookie_check("; Secure"), *loop)
    yield Row("a cookie for another path", cookie_check("; Path=/else"), *loop)
    yield Row("a cookie for another domain", cookie_check("; Domain=else.test"), *loop)
    yield Row("an expired cookie", cookie_check("; Expires=Sat, 01-Jan-2000 00:00:01 GMT"), *loop)
    yield Row("http to https", None, start=to_https(OK, tls), options=WELCOME)
    yield Row(
        "http to https with a 502",
        None,
        "down, status 502 after a redirect",
        "status 502",
        start=to_https(sends(bad_gateway), tls),
    )
    yield Row(
        "http to an expired certificate",
        None,
        "down, tls: certificate expired",
        "ERR_CERT_DATE_INVALID",
        start=to_https(OK, expired),
    )

    def to_sign_on(server):
        return lambda net: net.serve(sends(redirect(f"http://sign-on.test:{net.serve(server)}/")))

    not_followed = "up, redirect not followed"
    yield Row("a single sign-on", None, not_followed, start=to_sign_on(OK))
    elsewhere = "another origin is not the target; it needs a check of its own"
    yield Row(
        "a broken single sign-on",
        None,
        not_followed,
        "status 502",
        elsewhere,
        start=to_sign_on(sends(bad_gateway)),
    )
    pages = routes({"/": redirect("/maintenance.html"), "/maintenance.html": answer(body=b"Back soon")})
    shown = "Chromium shows it, but it is not the application"
    yield Row("a maintenance page", pages, "down, redirect to a maintenance page", "ok", shown)
    yield Row(
        "a required text",
        answer(body=b"Back soon"),
        "down, required text missing",
        "ok",
        shown,
        options=WELCOME,
    )
    yield Row(
        "a forbidden text",
        answer(body=b"Back soon"),
        "down, forbidden text found",
        "ok",
        shown,
        options={"not_contains": "Back soon"},
    )


def chains(root, net):
    """Each row has intermediate certificates of its own, because Chromium remembers those it has seen."""

    def publish(data):
        return f"http://pki.test:{net.serve(sends(answer(body=data, kind='application/pkix-cert')))}/ca.crt"

    def served(by, *chain, at=None):
        return server_context(issue("app", by, hosts=HOSTS, issuer_at=at), *chain)

    def row(name, context, *expected):
        return Row(name, OK, *expected, tls=context)

    missing = "up, tls: intermediate certificate missing"
    unknown = "down, tls: certificate issuer unknown", "ERR_CERT_AUTHORITY_INVALID"
    one = issue("Whole", root)
    yield row("a whole chain", served(one, one))
    yield row("a chain with its root", served(one, one, root))
    yield row("a chain with a stranger and a double", served(one, issue("Stranger"), one, one))
    two = issue("Lower", one)
    yield row("a chain out of order", served(two, one, two))
    old_root = issue("Old root", days=(-99, -1))
    crossed = issue("Test root", old_root, key=root.key, days=(-99, -1))
    yield row("an expired cross-certificate", served(one, one, crossed, old_root))
    yield row(
        "an intermediate twice, first from an unknown root",
        served(one, issue("Whole", issue("Unknown"), key=one.key), one),
        missing,
    )
    for form in ("DER", "PEM", "PKCS7"):
        one = issue(form, root)
        bundle = pkcs7.serialize_certificates([one.certificate, root.certificate], Encoding.DER)
        at = publish({"DER": one.der, "PEM": one.pem, "PKCS7": bundle}[form])
        yield row(f"a missing intermediate in {form}", served(one, at=at), missing)
    one = issue("Moved", root)
    at = f"http://pki.test:{net.serve(sends(redirect(publish(one.der))))}/"
    yield row("a missing intermediate that has moved", served(one, at=at), missing)
    one = issue("Upper", root)
    two = issue("Second", one, issuer_at=publish(one.der))
    yield row("two missing intermediates", served(two, at=publish(two.der)), missing)
    one = issue("Renewed", root)
    stale = issue("Renewed", root, key=one.key, days=(-99, -1))
    yield row("an expired intermediate that was renewed", served(one, stale, at=publish(one.der)), missing)
    one = issue("Expired", root, days=(-99, -1))
    yield row(
        "an expired intermediate", served(one, one), "down, tls: certificate expired", "ERR_CERT_DATE_INVALID"
    )
    yield row("a missing intermediate without an address", served(issue("Nowhere", root)), *unknown)
    yield row("a missing intermediate that is junk", served(issue("Junk", root), at=publish(PAGE)), *unknown)
    one = issue("Own root")
    yield row("an unknown root to fetch", served(one, at=publish(one.der)), *unknown)
    one = issue("Disguised root", issuer_name="DISGUISED ROOT")
    yield row(
        "an unknown root that spells its issuer differently", served(one, at=publish(one.der)), *unknown
    )
    one = issue("Of an unknown root", issue("Unknown"))
    yield row("an intermediate of an unknown root", served(one, at=publish(one.der)), *unknown)
    one = issue("No authority", root, hosts=["else.test"])
    yield row(
        "an issuer that is no authority",
        served(one, at=publish(one.der)),
        "down, tls: certificate not trusted",
        "ERR_CERT_INVALID",
    )
    yield row(
        "a missing intermediate out of reach",
        served(issue("Away", root), at=f"http://pki.test:{net.refuse()}/"),
        "unknown, agent: intermediate certificate not fetched",
        "ERR_CERT_AUTHORITY_INVALID",
        "the agent's own network may be why, and a customer's browser may have the certificate",
    )


def handshakes(root):
    def leaf(**options):
        return issue(HOST, root, **{"hosts": HOSTS, **options})

    def row(name, context, *expected, **more):
        return Row(name, OK, *expected, tls=context, **more)

    usual, with_rsa = leaf(), leaf(key=rsa.generate_private_key(65_537, 2_048))
    tls = server_context(usual)
    failed = "down, tls: handshake failed"
    mismatch = failed, "ERR_SSL_VERSION_OR_CIPHER_MISMATCH"
    yield row("TLS 1.2", server_context(usual, version=ssl.TLSVersion.TLSv1_2))
    yield row("TLS 1.1", server_context(with_rsa, version=ssl.TLSVersion.TLSv1_1), *mismatch)
    for suite in (
        "AES128-SHA",
        "AES256-SHA",
        "AES128-GCM-SHA256",
        "ECDHE-RSA-AES128-SHA",
        "ECDHE-RSA-AES256-SHA",
    ):
        yield row(suite, server_context(with_rsa, ciphers=suite), "up, tls: old cipher suite")
    for suite in ("ECDHE-RSA-AES256-SHA384", "CAMELLIA128-SHA", "NULL-SHA"):
        yield row(suite, server_context(with_rsa, ciphers=suite), *mismatch)
    yield row("ECDHE-ECDSA-AES128-SHA", server_context(usual, ciphers="ECDHE-ECDSA-AES128-SHA"), *mismatch)
    old = serve_without_secure_renegotiation(with_rsa, answer())
    yield Row("no secure renegotiation", old, "up, tls: no secure renegotiation", tls="its own")
    short = rsa.generate_private_key(65_537, 1_024)  # noqa: S505 - that is the oddity
    yield row("a key of 1,024 bits", server_context(leaf(key=short)), "up, tls: short key")
    yield row("a key on P-384", server_context(leaf(key=ec.generate_private_key(ec.SECP384R1()))))
    for name, key in (
        ("P-521", ec.generate_private_key(ec.SECP521R1())),
        ("Ed25519", ed25519.Ed25519PrivateKey.generate()),
    ):
        yield row(
            f"a key on {name}",
            server_context(leaf(key=key)),
            "unknown, tls: certificate key not supported",
            mismatch[1],
            "the server may have a second certificate for browsers, which the agent cannot ask for",
        )
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        context = server_context(usual, version=version, client=ssl.CERT_OPTIONAL)
        yield row(f"an optional client certificate in {version.name}", context)
    yield Row("a body until a close without close_notify", HEAD + b"\r\n" + PAGE, tls=tls, options=WELCOME)
    notifies = sends(HEAD, b"\r\n", PAGE, ssl.SSLSocket.unwrap)
    yield Row("a body until close_notify", notifies, tls=tls, options=WELCOME)
    yield Row("headers cut short in TLS", HEAD, "down, not http", "ERR_RESPONSE_HEADERS_TRUNCATED", tls=tls)
    plain = lambda connection: (connection.sendall(answer()), hang(connection))  # noqa: E731
    yield Row("no TLS on the port", plain, failed, "ERR_SSL_PROTOCOL_ERROR", tls="its own")
    date = "ERR_CERT_DATE_INVALID"
    yield row(
        "an expired certificate", server_context(leaf(days=(-9, -1))), "down, tls: certificate expired", date
    )
    yield row(
        "a certificate of tomorrow",
        server_context(leaf(days=(1, 9))),
        "down, tls: certificate not yet valid",
        date,
    )
    yield row(
        "a self-signed certificate",
        server_context(issue("app", hosts=HOSTS)),
        "down, tls: certificate self-signed",
        "ERR_CERT_AUTHORITY_INVALID",
    )
    another = "down, tls: certificate for another name", "ERR_CERT_COMMON_NAME_INVALID"
    yield row("another name", tls, *another, host="app.else.test")
    yield row("a wildcard for two labels", tls, *another, host="a.b.garant.test")
    yield row("a common name alone", server_context(leaf(hosts=[])), *another)
    yield row("a name with an underscore", tls, host="my_app.garant.test")
    yield row("another name with an underscore", tls, *another, host="my_app.else.test")
    yield row("a name with a final dot", tls, host="App.Garant.test.")
    yield row("a name with an umlaut", tls, host="zürich.garant.test")
    yield row("an address", server_context(leaf(hosts=["127.0.0.1"])), host="127.0.0.1")


def http2(root):
    leaf = issue("app", root, hosts=HOSTS)
    tls = server_context(leaf, alpn=["h2", "http/1.1"])
    head, page = headers_frames(), data_frame()
    large = [data_frame(b" " * 16_000, ends=False)] * 20
    leaving = frame(7, (1).to_bytes(4) + bytes(4), stream=0)
    for name, server in {
        "only": speaks_http2(head, page),
        "with early hints and trailers": speaks_http2(
            headers_frames(status="103"),
            head,
            data_frame(ends=False),
            headers_frames(("x", "1"), status="", ends=True),
        ),
        "with a header of 100 kB": speaks_http2(headers_frames(("x", "x" * 100_000)), page),
        "with a large body": speaks_http2(head, *large, page),
        "with unknown frames": speaks_http2(
            frame(99, b"?", stream=0), frame(6, bytes(8), stream=0), head, page
        ),
        "during a reload": speaks_http2(leaving, head, page),
        "that asks for HTTP/1.1": speaks_http2(frame(3, (13).to_bytes(4)), otherwise=OK),
        "with a connection header": speaks_http2(headers_frames(("connection", "close")), page),
        "with less than the length": speaks_http2(headers_frames(("content-length", "999")), page),
        "with more than the length": speaks_http2(headers_frames(("content-length", "60")), page),
        "with a length that is no number": speaks_http2(headers_frames(("content-length", "many")), page),
    }.items():
        yield Row(f"HTTP/2 {name}", server, tls=tls, options=WELCOME)
    failed = "ERR_HTTP2_PROTOCOL_ERROR"
    broken = frame(3, (2).to_bytes(4))
    for name, server, *expected in [
        ("with a 503", speaks_http2(headers_frames(status="503"), page), "down, status 503", "status 503"),
        ("broken beside a sound HTTP/1.1", speaks_http2(broken, otherwise=OK), "down, http2 error", failed),
        (
            "with a reset in the body",
            speaks_http2(head, data_frame(ends=False), pause, broken),
            "down, body cut short",
            failed,
        ),
        (
            "with a name in upper case",
            speaks_http2(headers_frames(("X-A", "1")), page),
            "down, http2 error",
            failed,
        ),
        (
            "with chunks",
            speaks_http2(headers_frames(("transfer-encoding", "chunked")), page),
            "down, http2 error",
            failed,
        ),
    ]:
        yield Row(f"HTTP/2 {name}", server, *expected, tls=tls)
    yield Row(
        "HTTP/2 without a body", speaks_http2(head), "down, body stalled", "nothing", tls=tls, waits=True
    )


def challenges():
    why = "a customer's browser runs the firewall's script and gets through; these pages have none"
    imperva = b'<script src="/_Incapsula_Resource?a=1"></script>'
    incident = b'<iframe src="/_Incapsula_Resource?b=1">Incapsula incident ID: 1</iframe>'
    for firewall, status, header, body in [
        ("cloudflare", 403, "cf-mitigated: challenge", PAGE),
        ("cloudflare", 503, "CF-Mitigated: challenge", PAGE),
        ("aws", 202, "x-amzn-waf-action: challenge", b""),
        ("aws", 405, "x-amzn-waf-action: captcha", PAGE),
        ("vercel", 429, "x-vercel-mitigated: challenge", PAGE),
        ("siteground", 202, "sg-captcha: challenge", PAGE),
        ("azure", 403, "x-azure-ref: 1", b'<a href="/.azwaf/jsc/challenge.js">'),
        ("akamai", 200, "x: 1", b'<div id="sec-if-cpt-container">'),
        ("akamai", 428, "x: 1", b'{"sec-cp-challenge": "true"}'),
        ("datadome", 403, "x-datadome: protected", b"<p>geo.captcha-delivery.com"),
        ("imperva", 200, "x-iinfo: 1", imperva + b"<body>\r\n</body>"),
        ("imperva", 403, "x-iinfo: 1", incident),
        ("fastly", 200, "x: 1", b'<title>Client Challenge</title><a href="/_fs-ch-1/">'),
        ("human", 403, "x: 1", b'<div id="px-captcha">'),
        ("anubis", 200, "x: 1", b'<script id="anubis_challenge" type="application/json">{}</script>'),
    ]:
        server = routes({"/": answer(header, status=f"{status} Wait", body=body)})
        seen = "ok" if status < 400 else f"status {status}"
        yield Row(
            f"{firewall}'s challenge with {status}", server, f"unknown, bot challenge: {firewall}", seen, why
        )
    for name, status, header, body in [
        ("Cloudflare without its origin", 522, "server: cloudflare", PAGE),
        ("Vercel's refusal", 403, "x-vercel-mitigated: deny", PAGE),
        ("Imperva without its origin", 503, "x-iinfo: 1", incident),
    ]:
        server = routes({"/": answer(header, status=f"{status} No", body=body)})
        yield Row(name, server, f"down, status {status}", f"status {status}")
    yield Row("a page behind Imperva", routes({"/": answer("x-iinfo: 1", body=imperva + PAGE)}))


def connections():
    def silent_first(net):
        port = net.serve(OK)
        net.ignore("127.0.0.2", port)
        # Chromium's resolver rules give a name one address, but it tries ::1 first for localhost.
        with contextlib.suppress(OSError, socket.gaierror):
            net.ignore("::1", port)
        return port

    yield Row("a silent first address", None, start=silent_first, host="localhost", silent_first=True)


def start_odd_servers(net, root):
    """Returns each row with its port."""
    rows = [
        *answers(),
        *broken_answers(),
        *endless_answers(),
        *redirects(root),
        *chains(root, net),
        *handshakes(root),
        *http2(root),
        *challenges(),
        *connections(),
    ]

    def start(row):
        if row.start:
            return row.start(net)
        handler = sends(row.server) if isinstance(row.server, bytes) else row.server
        return net.serve(handler, row.tls if isinstance(row.tls, ssl.SSLContext) else None)

    return [(row, start(row)) for row in rows]
