"""HTTP and HTTPS checks: down means that a customer's browser cannot use the page.

`web/page.py` loads the page as a browser does, and `web/verdict.py` applies the check's rules to it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from services.probe.checks.addresses import Address
from services.probe.checks.check_result import TIMEOUT, CheckResult, failure
from services.probe.checks.host_names import ascii_host
from services.probe.checks.request_headers import SecretUnavailable
from services.probe.checks.web.client import Client
from services.probe.checks.web.config import Http
from services.probe.checks.web.intermediates import Resolve
from services.probe.checks.web.page import has_text_rules, load_page
from services.probe.checks.web.response import CheckFailed
from services.probe.checks.web.tls import TlsOptions
from services.probe.checks.web.url import Url
from services.probe.checks.web.verdict import judge_page

_SEARCHED_AT_ONCE_BYTES = 65_536
"""The largest body that is searched for text in the event loop. Larger bodies are searched in a thread,
because the search can take a second and would block other checks."""


async def check(
    config: Http,
    host: str,
    port: int,
    addresses: Iterable[Address],
    timeout_s: float,
    resolve: Resolve | None = None,
) -> CheckResult:
    """Runs an HTTP check against the first of the host's `addresses` that answers, all within `timeout_s`.

    A missing intermediate certificate is fetched only with `resolve`, which applies the address rules. The
    result's `rtt_us` runs from the connect to the response headers, summed over redirects.
    """
    deadline = asyncio.get_running_loop().time() + timeout_s
    client = Client(addresses, TlsOptions(config.ca_file, config.ca_pem), resolve, deadline)
    url = Url(config.kind, ascii_host(host), port, config.path)
    try:
        page = await load_page(config, client, url, deadline)
        if has_text_rules(config) and len(page.body.data or b"") > _SEARCHED_AT_ONCE_BYTES:
            warning = await asyncio.to_thread(judge_page, config, page)
        else:
            warning = judge_page(config, page)
        result = CheckResult("up", max(1, client.elapsed_ns // 1_000), warning=client.warning or warning)
    except SecretUnavailable as error:
        result = CheckResult("unknown", error=str(error))
    except CheckFailed as error:
        result = CheckResult(error.outcome, error=str(error))
    except TimeoutError:
        result = TIMEOUT
    except OSError as error:
        result = failure(error.errno)
    finally:
        client.close()
    return result._replace(local=client.local, certificate_ends=client.certificate_ends)
