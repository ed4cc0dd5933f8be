"""Names in every legal form are found, and a failed lookup is down only if it is the vendor's fault."""

from __future__ import annotations

import asyncio
import errno
import socket
import ssl
import threading
from contextlib import closing

import pytest
import trustme

from services.probe.check_runner import CheckRunner, Probe
from services.probe.checks import addresses
from services.probe.checks.addresses import Resolver, is_name, literal
from services.probe.checks.check_result import TIMEOUT
from services.probe.checks.host_names import ascii_host
from services.probe.checks.name_servers import control, query
from services.probe.checks.name_servers.query import ResolverConfiguration
from services.probe.checks.tcp import Tcp
from services.probe.checks.web.config import Http
from tests.services.probe.kit.name_server import KNOWN, NameServer

APP = {"app.example.": {"A": ["127.0.0.1"]}}
UP, UNAVAILABLE = ("up", None), ("unknown", "agent: dns unavailable")
NO_SUCH_NAME, NO_ANSWER = ("down", "dns: no such name"), ("down", "dns: no answer")


@pytest.fixture
async def check(name_server):
    """Checks a port that serves, by a name, with no references."""
    with socket.create_server(("127.0.0.1", 0)) as serving, closing(CheckRunner(["loopback"])) as runner:
        port = serving.getsockname()[1]

        async def run(host="app.example", timeout_s=30):
            result = await runner.check(
                Probe("app", "tcp", host, port, Tcp(kind="tcp", port=port), 0, timeout_s)
            )
            return result.outcome, result.error

        run.runner = runner
        yield run


@pytest.fixture
def stuck_system(name_server, monkeypatch):
    """The system's lookup waits for a packet that never comes."""
    over = threading.Event()
    monkeypatch.setattr(addresses, "_getaddrinfo", lambda _: over.wait() and [])
    monkeypatch.setattr(addresses, "_MAX_PATIENCE_S", 0.01)
    yield
    over.set()


def use_servers(monkeypatch, *servers, **more):
    configuration = ResolverConfiguration(tuple(one.address for one in servers), **more)
    monkeypatch.setattr(query, "read_configuration", lambda: configuration)


@pytest.mark.parametrize(
    ("host", "asked"),
    [
        ("APP.Example", "app.example."),
        ("app.example.", "app.example."),
        ("_a.b_c.example", "_a.b_c.example."),
        ("r3---sn-.example", "r3---sn-.example."),
        ("Müller.example", "xn--mller-kva.example."),
        ("mu\u0308ller\u3002example", "xn--mller-kva.example."),
        ("XN--MLLER-KVA.example", "xn--mller-kva.example."),
        ("straße.example", "xn--strae-oqa.example."),
        ("a_b.☃.example", "a_b.xn--n3h.example."),
        ("1.2.example", "1.2.example."),
        (f"{'a' * 63}.example", f"{'a' * 63}.example."),
    ],
)
async def test_a_name_is_looked_up_as_a_browser_does(name_server, check, host, asked):
    name_server.records = {asked: {"A": ["127.0.0.1"]}}
    assert await check(host) == UP


@pytest.mark.parametrize(
    "host", ["", "a..example", "a b.example", "a\r\nb", f"{'a' * 64}.example", "[::1", "a/b"]
)
def test_what_is_no_host_is_refused(host):
    with pytest.raises(ValueError, match=r"."):
        ascii_host(host)


@pytest.mark.parametrize(
    ("host", "family", "address"),
    [
        ("[::1]", socket.AF_INET6, "::1"),
        ("0:0:0:0:0:0:0:1", socket.AF_INET6, "::1"),
        ("::FFFF:127.0.0.1", socket.AF_INET, "127.0.0.1"),
        ("[::ffff:7f00:1]", socket.AF_INET, "127.0.0.1"),
        ("127.0.0.1.", socket.AF_INET, "127.0.0.1"),
    ],
)
def test_an_address_in_any_form_needs_no_lookup(host, family, address):
    found = literal(host, 80, frozenset(["loopback"]))
    assert (found.family, found.sockaddr[0], found.local, is_name(host)) == (family, address, True, False)


@pytest.mark.parametrize(
    ("host", "certified", "sni", "header"),
    [
        ("APP.Example.", "app.example", "app.example", "app.example."),
        ("Straße.example", "xn--strae-oqa.example", "xn--strae-oqa.example", "xn--strae-oqa.example"),
        ("a_b.app.example", "*.app.example", "a_b.app.example", "a_b.app.example"),
        ("127.0.0.1.", "127.0.0.1", None, "127.0.0.1"),
        ("[::ffff:127.0.0.1]", "::ffff:7f00:1", None, "[::ffff:7f00:1]"),
    ],
)
async def test_a_name_reaches_the_web_server_as_from_a_browser(
    name_server, check, tmp_path, host, certified, sni, header
):
    async def serve(reader, writer):
        received.append((await reader.readuntil(b"\r\n\r\n")).decode())
        writer.write(b"HTTP/1.1 204 No Content\r\n\r\n")
        writer.close()

    name_server.records = {f"{sni}.": {"A": ["127.0.0.1"]}}
    authority, tls, received = trustme.CA(), ssl.create_default_context(ssl.Purpose.CLIENT_AUTH), []
    authority.cert_pem.write_to_path(tmp_path / "ca.pem")
    authority.issue_cert(certified).configure_cert(tls)
    tls.sni_callback = lambda _socket, name, _context: received.append(name)
    async with await asyncio.start_server(serve, "127.0.0.1", 0, ssl=tls) as server:
        port, config = (
            server.sockets[0].getsockname()[1],
            Http(kind="https", ca_file=str(tmp_path / "ca.pem")),
        )
        result = await check.runner.check(Probe("app", config.check, host, port, config, 0, 30))
    assert (result.outcome, result.error, result.warning, received[0]) == ("up", None, None, sni)
    assert f"\r\nHost: {header}:{port}\r\n" in received[-1]


async def test_localhost_is_this_machine_in_every_form(check):
    assert await check("localhost.") == await check("app.localhost") == UP


MANY = [f"127.0.1.{number}" for number in range(1, 200)]
CHAIN = {f"{number}.example.": {"CNAME": [f"{number + 1}.example."]} for number in range(10)}


@pytest.mark.parametrize(
    ("records", "found"),
    [
        ({"app.example.": {"AAAA": ["::1"]}}, {"::1"}),
        ({"app.example.": {"AAAA": ["::ffff:127.0.0.1"], "A": ["127.0.0.1"]}}, {"127.0.0.1"}),
        ({"app.example.": {"A": MANY}}, set(MANY)),
        ({"app.example.": {"CNAME": ["0.example."]}, **CHAIN, "10.example.": {"A": MANY[:1]}}, {MANY[0]}),
    ],
)
async def test_every_form_of_answer_is_read_from_the_name_server(name_server, stuck_system, records, found):
    name_server.records = records
    with closing(Resolver(frozenset(["loopback"]))) as resolver:
        assert {one.sockaddr[0] for one in await resolver.addresses("app.example", 80)} == found


@pytest.mark.parametrize("trouble", [{"lost": 4}, {"dropped": {"AAAA"}}, {"knows_edns": False}])
async def test_what_holds_up_the_system_does_not_hold_up_the_check(name_server, stuck_system, check, trouble):
    vars(name_server).update(trouble, records=APP)
    assert await check() == UP


async def test_a_dead_first_server_leaves_the_verdict_to_the_second(
    name_server, stuck_system, check, monkeypatch
):
    with NameServer() as dead:
        dead.fault = "silent"
        use_servers(monkeypatch, dead, name_server)
        name_server.records = APP
        assert await check() == UP
        assert await check("gone.example", 2) == NO_SUCH_NAME


async def test_the_vendors_silent_zone_is_down_also_behind_a_dead_first_server(
    name_server, stuck_system, check, monkeypatch
):
    with NameServer() as dead:
        dead.fault = name_server.zone_fault = "silent"
        use_servers(monkeypatch, dead, name_server)
        assert await check(timeout_s=2) == NO_ANSWER


async def test_a_wildcard_in_a_search_domain_does_not_stand_in_for_a_name_that_is_slow_or_silent(
    name_server, stuck_system, check, monkeypatch
):
    use_servers(monkeypatch, name_server, search=("office.test.",))
    name_server.records = {"app.example.office.test.": {"A": ["127.0.0.1"]}}
    name_server.zone_fault = "silent"
    assert await check(timeout_s=2) == NO_ANSWER


async def test_a_service_is_found_and_missed_as_in_kubernetes(name_server, stuck_system, check, monkeypatch):
    use_servers(monkeypatch, name_server, search=("garant.svc.example.", "svc.example."), ndots=5)
    name_server.records = {"app.shop.svc.example.": {"A": ["127.0.0.1"]}}
    assert await check("app.shop") == UP
    assert await check("gone.shop", 2) == NO_SUCH_NAME


async def test_search_domains_are_tried_in_the_order_of_the_system(
    name_server, stuck_system, check, monkeypatch
):
    use_servers(monkeypatch, name_server, search=("a.example.", "example."), ndots=5)
    name_server.records = APP
    assert await check("app") == await check("app.example") == UP
    configuration = ResolverConfiguration((), ("a.",), 2)
    assert [configuration.full_names(host) for host in ("b.c", "b.c.d", "b.")] == [
        ["b.c.a.", "b.c."],
        ["b.c.d.", "b.c.d.a."],
        ["b."],
    ]


async def test_a_name_that_has_moved_is_probed_at_its_new_address_at_once(name_server, check):
    name_server.records = {"app.example.": {"A": ["127.0.0.1"]}}
    assert await check() == UP
    name_server.records = {"app.example.": {"A": ["10.0.0.1"]}}
    assert await check() == ("unknown", "agent: address not allowed")


@pytest.mark.parametrize("fault", ["SERVFAIL", "REFUSED", "NXDOMAIN", "silent"])
async def test_a_resolver_that_fails_at_every_name_makes_no_target_down(name_server, check, fault):
    name_server.records, name_server.fault = APP, fault
    assert await check(timeout_s=0.3) == UNAVAILABLE


async def test_a_resolver_that_answers_from_its_cache_alone_is_not_believed(name_server, check):
    name_server.fault, name_server.cached = "SERVFAIL", {".", "com.", *KNOWN}
    assert await check() == UNAVAILABLE


async def test_failures_that_a_recovered_resolver_has_cached_are_not_the_vendors(
    name_server, check, monkeypatch
):
    monkeypatch.setattr(control, "_SHARED_S", -1)
    name_server.fault = "SERVFAIL"
    assert await check() == UNAVAILABLE
    name_server.fault, name_server.zone_fault = None, "SERVFAIL"
    assert await check() == UNAVAILABLE
    monkeypatch.setattr(control, "_RECOVERY_S", 0)
    assert await check() == NO_ANSWER


async def test_without_a_resolver_no_target_is_down(name_server, check, monkeypatch):
    name_server.fault = "NXDOMAIN"
    use_servers(monkeypatch)
    assert await check() == UNAVAILABLE
    with NameServer() as stopped:
        use_servers(monkeypatch, stopped)
    assert await check() == UNAVAILABLE


async def test_a_name_that_the_resolver_blocks_is_unknown(name_server, check):
    name_server.zone_fault = "filtered"
    assert await check() == ("unknown", "agent: dns filtered")


@pytest.mark.parametrize(
    ("host", "records"),
    [
        ("app.example", {}),
        ("app.example", {"app.example.": {}}),
        ("app.example", {"app.example.": {"CNAME": ["gone.example."]}}),
        ("app.no-such-tld", {}),
    ],
)
async def test_a_name_without_an_address_is_down(name_server, check, host, records):
    name_server.records = records
    assert await check(host) == NO_SUCH_NAME


async def test_a_name_that_its_own_zone_denies_is_down_also_without_the_internet(name_server, check):
    name_server.fault, name_server.cached = "REFUSED", {"app.example."}
    assert await check() == NO_SUCH_NAME


@pytest.mark.parametrize(("fault", "timeout_s"), [("SERVFAIL", 30), ("silent", 2)])
async def test_the_vendors_own_dns_outage_is_down(name_server, check, fault, timeout_s):
    name_server.records, name_server.zone_fault = APP, fault
    assert await check(timeout_s=timeout_s) == NO_ANSWER


async def test_a_system_that_cannot_look_up_is_not_taken_for_a_missing_name(name_server, check, monkeypatch):
    def fail(_):
        raise OSError(errno.EMFILE, "Too many open files")

    monkeypatch.setattr(addresses, "_getaddrinfo", fail)
    name_server.fault = "REFUSED"
    assert await check() == UNAVAILABLE


async def test_a_query_that_did_not_leave_this_machine_blames_no_vendor(name_server, check, monkeypatch):
    async def ask(server, question):
        if str(question.question[0].name) == "app.example.":
            raise OSError(errno.EMFILE, "Too many open files")
        return await really_ask(server, question)

    really_ask = query._ask_by_udp
    monkeypatch.setattr(query, "_ask_by_udp", ask)
    name_server.zone_fault = "SERVFAIL"
    assert await check() == UNAVAILABLE


def test_the_resolvers_and_search_domains_are_read_from_resolv_conf(tmp_path):
    file = tmp_path / "resolv.conf"
    assert query.read_configuration(str(file)).servers == ()
    file.write_text(
        "nameserver 127.0.0.53\nnameserver ::1\nsearch a.example b.example\noptions ndots:5 edns0\n"
    )
    servers = (("127.0.0.53", 53), ("::1", 53))
    assert query.read_configuration(str(file)) == (servers, ("a.example.", "b.example."), 5)


@pytest.mark.parametrize("reason", ["timeout", "body stalled"])
async def test_a_timeout_after_a_lookup_that_took_most_of_the_time_is_unknown(check, monkeypatch, reason):
    async def look_up(_host, port, within_s):
        await asyncio.sleep(within_s * 0.6)
        return [literal("127.0.0.1", port, frozenset(["loopback"]))]

    monkeypatch.setattr(check.runner.resolver, "addresses", look_up)
    monkeypatch.setattr(
        check.runner.tcp, "check", lambda *_: asyncio.sleep(0, TIMEOUT._replace(error=reason))
    )
    assert await check(timeout_s=0.1) == ("unknown", "agent: dns slow")


async def test_a_lookup_that_works_causes_no_other_query(name_server, check, monkeypatch):
    monkeypatch.setattr(addresses, "_MAX_PATIENCE_S", 30)
    name_server.records = APP
    assert (await check(), set(name_server.asked)) == (UP, {"app.example."})
