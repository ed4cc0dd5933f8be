"""What no browser can be asked: settings, secrets, address rules, bounds and text rules."""

import asyncio
import contextlib
import gzip
import random
import ssl
import threading
import tracemalloc

import pytest
from structlog.testing import capture_logs

from services.probe.check_runner import CheckRunner, Probe
from services.probe.checks import http
from services.probe.checks.addresses import AddressRefused
from services.probe.checks.web import intermediates
from services.probe.checks.web.config import Http
from services.probe.checks.web.redirects import leads_to_maintenance
from services.probe.checks.web.text import BodyText
from services.probe.checks.web.url import Url
from tests.kit.waiting import WITHIN_S
from tests.services.probe.kit.certificates import issue, server_context
from tests.services.probe.kit.loopback import (
    PAGE,
    Loopback,
    address,
    answer,
    data_frame,
    forever,
    frame,
    hang,
    headers_frames,
    redirect,
    resolve,
    responds,
    routes,
    sends,
    speaks_http2,
    verdict,
)

ROOT = issue("Root")
LEAF = issue("app", ROOT, hosts=["app.test"])
TLS = server_context(LEAF)
SECRET = "s3cr3t-of-the-test"  # noqa: S105


@pytest.fixture(scope="module")
def net():
    with contextlib.closing(Loopback()) as servers:
        yield servers


async def run(port, kind="http", *, timeout_s=60, resolve=resolve, **options):
    config = Http(kind=kind, ca_pem=ROOT.pem.decode(), **options)
    return await http.check(config, "app.test", port, [address(port)], timeout_s, resolve)


async def check(port, kind="http", **options):
    return verdict(await run(port, kind, **options))


def recording(requests, respond):
    return responds(lambda request: requests.append(request) or respond(request))


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({}, "down, status 502 after a redirect"),
        ({"status": "200-399"}, "up"),
        ({"status": "302"}, "up"),
        ({"status": "200"}, "down, status 302"),
        ({"follow_redirects": False}, "up"),
        ({"status": "200-399", "follow_redirects": True}, "down, status 502 after a redirect"),
        ({"status": "502", "follow_redirects": True}, "up"),
    ],
)
async def test_explicit_statuses_judge_the_first_answer_unless_told_to_follow(net, options, expected):
    port = net.serve(routes({"/": redirect("/app"), "/app": answer(status="502 Bad Gateway")}))
    assert await check(port, **options) == expected


@pytest.mark.parametrize(
    ("status", "options", "expected"),
    [
        (403, {"status": "200-403"}, "up, bot challenge: cloudflare"),
        (403, {"status": "200-403", "contains": "Welcome"}, "unknown, bot challenge: cloudflare"),
        (403, {"status": "200"}, "unknown, bot challenge: cloudflare"),
        (200, {"status": "200"}, "unknown, bot challenge: cloudflare"),
    ],
)
async def test_a_challenge_is_up_only_where_its_error_status_was_named(net, status, options, expected):
    port = net.serve(sends(answer("cf-mitigated: challenge", status=f"{status} Wait")))
    assert await check(port, **options) == expected


@pytest.mark.parametrize("refresh", ["0", "2; url=/", "30; url=/gone", "0; url=http://[", "0; url=app:open"])
async def test_a_page_that_reloads_itself_or_moves_on_later_is_the_page(net, refresh):
    assert await check(net.serve(routes({"/": answer(f"Refresh: {refresh}")})), contains="Welcome") == "up"


async def test_a_refresh_is_a_redirect_like_another(net):
    port = net.serve(routes({"/": answer("Refresh: 0; url=/maintenance"), "/maintenance": answer()}))
    assert await check(port) == "down, redirect to a maintenance page"
    assert await check(port, status="200") == "up"
    assert await check(net.serve(sends(answer("Refresh: 0; //else.test/")))) == "up, redirect not followed"


async def test_an_error_page_that_hangs_keeps_its_status_as_the_reason(net):
    port = net.serve(sends(answer(status="403 Forbidden")[:-5], hang))
    assert await check(port) == "down, status 403"


@pytest.mark.parametrize(
    ("first", "host", "last", "expected"),
    [
        ("/", "app.test", "/maintenance", True),
        ("/", "app.test", "/de/Wartungsarbeiten/index.html?from=/", True),
        ("/app", "app.test", "/errors/under-maintenance.php", True),
        ("/", "maintenance.vendor.test", "/", True),
        ("/", "maintenance.test", "/", False),
        ("/", "app.test", "/maintenance/orders", False),
        ("/", "app.test", "/maintenance-contracts", False),
        ("/", "app.test", "/login?next=/maintenance", False),
        ("/maintenance", "app.test", "/maintenance/", False),
    ],
)
def test_a_maintenance_page_is_known_by_its_whole_name(first, host, last, expected):
    assert leads_to_maintenance(Url("http", "app.test", 80, first), Url("http", host, 80, last)) is expected


async def test_a_required_text_counts_before_the_name_of_a_page(net):
    port = net.serve(routes({"/": redirect("/maintenance/"), "/maintenance/": answer()}))
    assert await check(port) == "down, redirect to a maintenance page"
    assert await check(port, contains="Welcome") == "up"
    elsewhere = net.serve(sends(redirect("http://cdn.test/maintenance.html")))
    assert await check(elsewhere) == "down, redirect to a maintenance page"


@pytest.fixture
def secret_header(monkeypatch):
    monkeypatch.setenv("TOKEN", SECRET)
    return {"name": "Authorization", "env": "TOKEN", "prefix": "Bearer"}


async def test_headers_replace_the_defaults_and_go_along_to_https(net, secret_header):
    requests = []
    secure = net.serve(recording(requests, lambda _: answer()), TLS)
    moved = redirect(f"https://app.test:{secure}/", "Set-Cookie: lang=fr", "Set-Cookie: new=1")
    port = net.serve(recording(requests, lambda _: moved))
    own = [{"name": "user-agent", "value": "Vendor"}, {"name": "Cookie", "value": "lang=de; a=b"}]
    result = await run(port, headers=[secret_header, *own])
    assert verdict(result) == "up"
    assert result.certificate_ends == LEAF.certificate.not_valid_after_utc.timestamp() * 1_000
    for request, cookies in zip(requests, ("lang=de; a=b", "a=b; lang=fr; new=1"), strict=True):
        assert f"\r\nAuthorization: Bearer {SECRET}\r\n" in request
        assert f"\r\nCookie: {cookies}\r\n" in request
        assert "Vendor" in request
        assert "garant-probe" not in request


@pytest.mark.parametrize(
    "location",
    [
        "https://else.test:{other}/",
        "https://127.0.0.1:{other}/",
        "//else.test:{other}/",
        "/\\else.test:{other}/",
        "https://app.test@else.test:{other}/",
        "https://app.test:{other}/",
        "http://app.test:{other}/",
        "mailto:someone@else.test",
    ],
)
async def test_no_request_goes_to_another_origin_or_from_https_to_http(net, secret_header, location):
    connections = []
    other = net.serve(connections.append)
    port = net.serve(sends(redirect(location.format(other=other))), TLS)
    assert await check(port, "https", headers=[secret_header]) == "up, redirect not followed"
    assert not connections


async def test_a_loop_between_http_and_https_is_down(net):
    ports = {}
    ports["https"] = net.serve(responds(lambda _: redirect(f"http://app.test:{ports['http']}/")), TLS)
    ports["http"] = net.serve(sends(redirect(f"https://app.test:{ports['https']}/")))
    assert await check(ports["http"]) == "down, redirect loop"


async def test_no_secret_comes_back_in_a_result_or_a_log(net, secret_header, caplog, monkeypatch):
    caplog.set_level("DEBUG")
    echoes = [
        responds(lambda request: request.encode()),
        responds(lambda request: answer(status=f"500 {SECRET}", body=request.encode())),
        sends(redirect(f"http://[{SECRET}/")),
        sends(redirect(f"/?token={SECRET}")),
        sends(redirect(f"http://{SECRET}.test/")),
    ]
    ports = [("http", net.serve(echo)) for echo in echoes]
    in_http2 = speaks_http2(headers_frames(("x-echo", SECRET)), data_frame())
    ports.append(("https", net.serve(in_http2, server_context(LEAF, alpn=["h2"]))))
    with capture_logs() as logs:
        results = [
            await run(port, kind, path=f"/?key={SECRET}", headers=[secret_header]) for kind, port in ports
        ]
    assert [result.outcome for result in results] == ["down"] * 4 + ["up"] * 2
    assert SECRET not in f"{results} {logs} {caplog.text}"
    monkeypatch.delenv("TOKEN")
    assert await check(ports[0][1], headers=[secret_header]) == "unknown, agent: secret missing"


def without_intermediate(net, publish, name="app.test"):
    """Returns the port of such a server. `publish` makes a handler of the missing certificate."""
    missing = issue("Missing", ROOT)
    at = f"http://127.0.0.1:{net.serve(publish(missing.der))}/"
    return net.serve(sends(answer()), server_context(issue("app", missing, hosts=[name], issuer_at=at)))


MISSING = "up, tls: intermediate certificate missing"
NOT_FETCHED = "unknown, agent: intermediate certificate not fetched"


async def test_an_intermediate_is_fetched_once_without_the_headers_and_outlasts_its_source(
    net, secret_header, monkeypatch
):
    requests = []

    def publish(der):
        return recording(requests, lambda _: answer(body=der, status="503 No" if requests[1:] else "200 OK"))

    monkeypatch.setattr(intermediates, "_downloads", {})
    port = without_intermediate(net, publish)
    assert [await check(port, "https", headers=[secret_header]) for _ in range(3)] == [MISSING] * 3
    assert len(requests) == 1
    assert SECRET not in requests[0]
    intermediates._downloads.update({url: (0, kept) for url, (_, kept) in intermediates._downloads.items()})
    assert (await check(port, "https"), len(requests)) == (MISSING, 2)


async def test_an_intermediate_is_fetched_under_the_address_rules(net):
    requests = []
    port = without_intermediate(net, lambda der: recording(requests, lambda _: answer(body=der)), "127.0.0.1")
    config = Http(kind="https", ca_pem=ROOT.pem.decode())
    with contextlib.closing(CheckRunner(["private"])) as strict:
        with pytest.raises(AddressRefused):
            await strict.resolver.addresses("127.0.0.1", port)
        result = await http.check(config, "127.0.0.1", port, [address(port)], 60, strict.resolver.addresses)
    assert (verdict(result), requests) == (NOT_FETCHED, [])
    with contextlib.closing(CheckRunner(["loopback"])) as runner:
        result = await runner.check(Probe("app", config.check, "127.0.0.1", port, config, 60_000, 60))
    assert verdict(result) == MISSING


async def test_a_fetched_intermediate_excuses_no_other_fault(net):
    port = without_intermediate(net, lambda der: sends(answer(body=der)), "else.test")
    assert await check(port, "https") == "down, tls: certificate for another name"


async def test_the_source_of_an_intermediate_is_bounded_in_time_and_size(net):
    assert await check(without_intermediate(net, lambda _: sends(hang)), "https", timeout_s=3) == NOT_FETCHED
    endless = without_intermediate(net, lambda der: sends(b"HTTP/1.1 200 OK\r\n\r\n", forever(der, 0)))
    assert await check(endless, "https") == "down, tls: certificate issuer unknown"


async def test_a_configured_authority_need_not_be_a_root(net):
    authority = issue("Department", issue("Company"))
    port = net.serve(sends(answer()), server_context(issue("app", authority, hosts=["app.test"])))
    config = Http(kind="https", ca_pem=authority.pem.decode())
    assert verdict(await http.check(config, "app.test", port, [address(port)], 60)) == "up"


async def test_a_required_client_certificate_is_down(net):
    tls = server_context(LEAF, version=ssl.TLSVersion.TLSv1_2, client=ssl.CERT_REQUIRED)
    assert await check(net.serve(sends(answer()), tls), "https") in (
        "down, tls: handshake failed",
        "down, reset",
    )


async def test_a_flood_and_a_bomb_are_read_in_part_only(net):
    flood = net.serve(sends(b"HTTP/1.1 200 OK\r\n\r\n", forever(b"x" * 65_536, 0)))
    bomb = net.serve(sends(answer("Content-Encoding: gzip", body=gzip.compress(bytes(40_000_000), 1))))
    await check(flood)  # whatever is loaded once is not counted
    tracemalloc.start()
    try:
        verdicts = [await check(port, **rule) for port in (flood, bomb) for rule in ({}, {"contains": "a"})]
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert verdicts == ["up", "unknown, agent: body too long to search"] * 2
    assert peak < 30_000_000


async def test_a_flood_that_is_no_answer_ends_with_the_timeout(net):
    pings = speaks_http2(forever(frame(99, stream=0) * 1_000, 0))
    port = net.serve(pings, server_context(LEAF, alpn=["h2"]))
    assert await asyncio.wait_for(check(port, "https", timeout_s=0.3), 60) == "down, timeout"


async def test_an_encoding_that_was_not_asked_for_hides_only_the_text(net):
    port = net.serve(sends(answer("Content-Encoding: br", body=b"\x0b\x03\x80Welcome\x03")))
    assert await check(port) == "up"
    assert await check(port, not_contains="Error") == "unknown, agent: body encoding not supported"


async def test_every_text_is_required_and_any_is_forbidden(net):
    port = net.serve(sends(answer()))
    assert await check(port, contains=["Welcome", "App"], not_contains=["Error", "welcome"]) == "up"
    assert await check(port, contains=["Welcome", "Orders"]) == "down, required text missing"
    assert await check(port, not_contains=["Error", "App"]) == "down, forbidden text found"


@pytest.mark.parametrize(
    ("data", "content_type"),
    [
        ("Grüße für 5 €".encode(), "text/html"),
        ("Grüße für 5 €".encode("cp1252"), "text/html"),
        ("Grüße für 5 €".encode("cp1252"), 'text/html; Charset="ISO-8859-1"'),
        ("Grüße für 5 €".encode("utf-8-sig"), "text/html; charset=iso-8859-1"),
        ("Grüße für 5 €".encode("utf-16"), "text/plain"),
        ("Grüße für 5 €".encode(), "text/html; charset=hex"),
        ("Grüße für 5 €é".encode()[:-1], "text/plain"),
        ("<meta charset=iso-8859-15>Grüße für 5 €".encode("iso-8859-15"), "text/html"),
        ('<meta content="text/html; charset=latin9">Grüße für 5 €'.encode("iso-8859-15"), ""),
        ('<?xml version="1.0" encoding="ISO-8859-15"?>Grüße für 5 €'.encode("iso-8859-15"), "text/xml"),
        ("<meta charset=iso-8859-15>Grüße für 5 €".encode(), "text/html; charset=utf-8"),
        ("<meta charset=utf-16>Grüße für 5 €".encode(), "text/html"),
        (b"Gr&uuml;&shy;&#223;e f&#xFC;r 5&nbsp;&euro;", "text/html"),
        ("<b>Grü</b>ße\n   für<br>5 €".encode(), "text/html"),
        ("Gru\u0308ße fu\u0308r 5 €".encode(), "text/plain"),
        (rb'{"a": "Gr\u00fc\u00dfe f\u00fcr 5 \u20ac \ud83d"}', "application/json"),
        (b"&#" + b"1" * 5_000 + "; Grüße für 5 €".encode(), "text/html"),
    ],
    ids=lambda value: ascii(value)[:40],
)
def test_a_text_is_found_as_a_person_reads_it(data, content_type):
    assert "Grüße für 5 €" in BodyText(data, content_type)
    assert "Grüße für 6 €" not in BodyText(data, content_type)


@pytest.mark.parametrize(
    ("label", "sent_as", "text"),
    [
        ("gb2312", "gb18030", "朱镕基 €"),
        ("x-gbk", "gbk", "朱镕基"),
        ("Shift_JIS", "cp932", "髙橋 ①"),
        ("MS949", "cp949", "똠방각하"),
        ("euckr", "cp949", "똠방각하"),
        ("us-ascii", "cp1252", "für €"),
        ("iso-2022-kr", "utf-8", "für €"),
        ("x-user-defined", "utf-8", "für €"),
        ("utf-7", "utf-8", "1+1 für €"),
    ],
)
def test_a_page_is_read_in_the_charset_that_its_server_means(label, sent_as, text):
    assert text in BodyText(text.encode(sent_as), f"text/html; charset={label}")


def test_an_accent_is_joined_to_its_letter_anywhere_in_a_body():
    for before in range(300):
        assert "ü" in BodyText(("é" * before + "u\u0308").encode(), "text/plain")


@pytest.mark.slow
async def test_any_damage_to_an_answer_is_a_result_and_no_exception(net):
    chance = random.Random(23)
    zipped = gzip.compress(PAGE, mtime=0)
    chunks = b"%x\r\n%s\r\n0\r\n\r\n" % (len(zipped), zipped)
    whole = [
        b"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\nTransfer-Encoding: chunked\r\n\r\n" + chunks,
        answer(kind="text/html; charset=utf-8"),
        redirect(
            "http://u:p@app.test:1/a/../b?c#d", "Set-Cookie: a=b; Expires=1 Jan 2000 0:0:1 GMT; Max-Age=1"
        ),
        redirect("/a/../b?c#d", "Set-Cookie: a=b; Expires=Sat, 01 Jan 2000 00:00:01 GMT; Path=/"),
    ]
    waiting = []
    port = net.serve(responds(lambda _: waiting.pop() if waiting else answer()))
    outcomes = set()
    for _ in range(300):
        damaged = bytearray(chance.choice(whole))
        for _ in range(chance.randint(1, 3)):
            damaged[chance.randrange(len(damaged))] = chance.choice(b"\0\n\r \t%[]:;=@/\\-09f\xb2\xff")
        waiting[:] = [bytes(damaged)]
        outcomes.add((await run(port, contains="Welcome")).outcome)
    assert outcomes == {"up", "down"}


MARKS = "\u0301" * 60_000 + "\u0316" * 60_000
"""Out of their canonical order, into which Python sorts them in quadratic time."""


@pytest.mark.parametrize(
    ("page", "expected"),
    [
        (answer(body=MARKS.encode() * 8), "down, required text missing"),
        (answer(kind=f"text/html; charset={' ' * 250_000}!", body=b""), "down, required text missing"),
        (answer(body=b"&#&#" + b"1" * 5_100), "down, required text missing"),
        (redirect(f"//{MARKS}/".encode().decode("latin-1")), "down, redirect not valid"),
    ],
    ids=["marks in a body", "blanks in a charset", "digits in an entity", "marks in a host"],
)
async def test_no_answer_keeps_the_agent_computing_for_minutes(net, page, expected):
    assert await check(net.serve(sends(page)), contains="Welcome") == expected


async def test_cookies_go_without_the_huffman_code_whose_time_is_quadratic(net):
    def serve(connection):
        connection.sendall(frame(4, stream=0) + headers_frames() + data_frame())
        while data := connection.recv(65_536):
            received.extend(data)
        ended.set()

    received, ended = bytearray(), threading.Event()
    port = net.serve(serve, server_context(LEAF, alpn=["h2"]))
    assert await check(port, "https", headers=[{"name": "Cookie", "value": "lang=de"}]) == "up"
    await asyncio.to_thread(ended.wait, 60)
    assert b"lang=de" in received


async def test_other_checks_go_on_while_a_long_body_is_searched(net, monkeypatch):
    def search(_body, _text):
        loop.call_soon_threadsafe(has_run.set)
        return has_run.wait(WITHIN_S)

    loop, has_run = asyncio.get_running_loop(), threading.Event()
    monkeypatch.setattr(BodyText, "__contains__", search)
    assert await check(net.serve(sends(answer(body=PAGE * 10_000))), contains="Welcome") == "up"
