"""Down means that a browser cannot use the page: the check and Chromium on the same odd servers."""

import asyncio
import contextlib
import warnings

import pytest

from services.probe.checks import http
from services.probe.checks.web.config import Http
from tests.services.probe.kit.certificates import issue
from tests.services.probe.kit.chromium import browse
from tests.services.probe.kit.loopback import Loopback, address, resolve, verdict
from tests.services.probe.kit.odd_servers import start_odd_servers

pytestmark = pytest.mark.needs("browser")

CHROMIUM_OF_THE_TABLE = 156
MAX_CHANGED = 10
"""Another version may word its errors differently, and decide otherwise on so many servers."""


def needs_no_tab(row):
    """Whether Chromium's network code alone decides, so that a download says as much as a visit."""
    if any(word in row.name for word in ("cookie", "redirects", "client certificate", "status")):
        return False
    return row.chromium.startswith("ERR_") or (row.tls and row.chromium == "ok")


async def test_the_check_agrees_with_chromium_or_the_table_says_why(tmp_path):
    root = issue("Test root")
    (tmp_path / "ca.pem").write_bytes(root.pem)
    checked = {}

    def url(row, port):
        return f"{'https' if row.tls else 'http'}://{row.host}:{port}/"

    async def check(row, port):
        config = Http(kind="https" if row.tls else "http", ca_file=str(tmp_path / "ca.pem"), **row.options)
        addresses = [address(port, "127.0.0.2")] * row.silent_first + [address(port)]
        result = await http.check(config, row.host, port, addresses, 3 if row.waits else 60, resolve)
        checked[row.name] = verdict(result)

    async def check_all():
        for row, port in finite:
            await check(row, port)
        await asyncio.gather(*(check(row, port) for row, port in endless))

    with contextlib.closing(Loopback()) as net:
        servers = start_odd_servers(net, root)
        finite, endless = ([one for one in servers if one[0].waits == waits] for waits in (False, True))
        urls, endless_urls = ([url(*one) for one in some] for some in (finite, endless))
        downloads = [url(*one) for one in finite if needs_no_tab(one[0])]
        version, seen = await browse(urls, endless_urls, downloads, root, tmp_path, check_all)

    assert len(checked) == len(servers), "two rows have one name"
    assert checked == {row.name: row.check for row, _ in servers}
    surprises = {
        row.name: (row.chromium, seen[url(row, port)])
        for row, port in servers
        if seen[url(row, port)] != row.chromium
    }
    if version == CHROMIUM_OF_THE_TABLE:
        assert not surprises
    elif changed := {name: both for name, both in surprises.items() if "ok" in both}:
        assert len(changed) <= MAX_CHANGED, changed
        warnings.warn(f"Chromium {version} decides otherwise than the table: {changed}", stacklevel=1)
    for row, _ in servers:
        agrees = row.check.partition(",")[0] == ("up" if row.chromium == "ok" else "down")
        assert agrees != bool(row.why), row.name
