"""Lists the missing settings for mail, staff sign-in and the portal, and tests each connection."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence

from fastapi.responses import Response

from garant.client import send_request
from garant.client.support.inbox import COUNT_SKIPPED_EMAILS
from garant.client.support.setup import CHECK_MAIL, GET_SETUP, SetupResponse
from garant.home import home_folder
from services.console.settings import ConsoleSettings
from services.console.staff.request import StaffRequest
from shared.runtime.diagnosis import Diagnosis
from shared.runtime.settings_file import SETTINGS_FILE

_GUIDES = dict.fromkeys(("sends", "receives"), "/manual/docs/how-to/mailbox.md") | {
    "sign_in": "/manual/docs/how-to/sign-in.md",
    "portal": "/manual/docs/how-to/portal.md",
}
_PROVIDERS = {"microsoft": "Microsoft 365", "google": "Google Workspace"}
_WAYS = {"chart": "KUBERNETES_SERVICE_HOST", "compose": "GARANT_IN_COMPOSE", "server": "GARANT_PUBLIC_APART"}
"""The environment variable that identifies each way of deploying Garant. The first that is set wins."""
_VARIABLES = {
    "address": "GARANT_SUPPORT_ADDRESS=support@example.com",
    "smtp": "GARANT_SUPPORT_SMTP_HOST=smtp.example.com\nGARANT_SUPPORT_SMTP_PORT=587\n"
    "GARANT_SUPPORT_SMTP_USER=support@example.com\nGARANT_SUPPORT_SMTP_PASSWORD='...'",
    "imap": "GARANT_SUPPORT_IMAP_HOST=imap.example.com\nGARANT_SUPPORT_IMAP_PORT=993\n"
    "GARANT_SUPPORT_IMAP_USER=support@example.com\nGARANT_SUPPORT_IMAP_PASSWORD='...'",
    "senders": "GARANT_SUPPORT_AUTHSERV_ID=mx.example.com",
    "sign_in": "GARANT_CONSOLE_EMAIL_SIGN_IN=true\nGARANT_CONSOLE_PUBLIC_URL=https://console.example.com\n"
    "GARANT_SUPPORT_CONSOLE_URL=https://console.example.com",
    "portal": "GARANT_PORTAL_PUBLIC_URL=https://my.example.com",
}
_CHART_VALUES = {
    "address": "support:\n  mail:\n    address: support@example.com",
    "smtp": "support:\n  mail:\n    smtp: {host: smtp.example.com, port: 587, user: support@example.com}",
    "imap": "support:\n  mail:\n    imap: {host: imap.example.com, port: 993, user: support@example.com}",
    "senders": "support:\n  settings: {GARANT_SUPPORT_AUTHSERV_ID: mx.example.com}",
    "sign_in": 'console: {emailSignIn: true, publicUrl: "https://console.example.com"}',
    "portal": 'secrets: {portal: garant-portal}\nportal: {publicUrl: "https://my.example.com"}',
}
_COMPOSE = _VARIABLES | dict.fromkeys(("sign_in", "portal"), "GARANT_DOMAIN=example.com")


def find_way() -> str:
    """Returns how Garant is deployed: a key of `_WAYS`, or "local"."""
    off = ("", "0", "false", "no", "off")
    return next((way for way, name in _WAYS.items() if os.environ.get(name, "").lower() not in off), "local")


def find_settings_file() -> str:
    return str(home_folder().absolute() / SETTINGS_FILE)


def write_lines(groups: Sequence[str], way: str) -> str:
    """Returns example settings for `groups`, to paste into the configuration. `way` is a key of `_WAYS`."""
    texts = {"chart": _CHART_VALUES, "compose": _COMPOSE}.get(way, _VARIABLES)
    return "\n".join(dict.fromkeys(line for name in groups for line in texts[name].splitlines()))


def find_missing(setup: SetupResponse, console: ConsoleSettings | None) -> dict[str, list[str]]:
    """Returns the missing groups of settings for each feature, like {"sends": ["smtp"]}. Until the vendor
    sets an address or provider, any mail servers are assumed to belong to the demo, and count as missing."""
    is_own, own = bool(setup.address or setup.provider), {"address": setup.address}
    parts: dict[str, Mapping[str, object]] = {
        "sends": own | {"smtp": is_own and setup.sends},
        "receives": own | {"imap": is_own and setup.receives, "senders": is_own and setup.authenticates},
        "sign_in": {"sign_in": not console or console.email_sign_in or console.oidc_issuer},
        "portal": {"portal": not console or console.portal_url},
    }
    return {part: [name for name, is_set in groups.items() if not is_set] for part, groups in parts.items()}


def show_mailbox(request: StaffRequest) -> Response:
    """Shows the page "Mail and access": what is set up, the settings still to add, and the skipped emails."""
    return _render(request, request.support.call(GET_SETUP))


def try_connection(request: StaffRequest) -> Response:
    """Tests one connection, and shows the result. The form names only the part to test, never an address."""
    setup, part = request.support.call(GET_SETUP), request.form.choice("part", list(_GUIDES))
    return (
        _render(request, setup, part, *_try_part(request, setup, part)) if part else _render(request, setup)
    )


def _try_part(request: StaffRequest, setup: SetupResponse, part: str) -> tuple[str, Sequence[Diagnosis]]:
    """Tests one part. Returns the key of the verdict's text, and the problems that were found."""
    console = request.console.settings
    is_missing = bool(find_missing(setup, console)[part])
    if part == "sign_in" and console.oidc_issuer:
        from services.console.access.diagnose_sign_in import diagnose  # its libraries take 6 MB

        return _judge("provider", diagnose(console))
    if part in ("sign_in", "portal"):
        site, url = ("portal", console.portal_url) if part == "portal" else ("console", console.url)
        if is_missing or getattr(setup, f"{site}_url") != url:
            return "missing" if is_missing else "other_links", []
        try:
            page = send_request("GET", f"{url}/sign-in", timeout_s=6)
        except OSError as error:
            return "unreachable", [Diagnosis("warning", str(error))]
        # Both sites have the console's styles, and only the console has its script.
        if "/static/console.css" not in page.text or ("/static/console.js" in page.text) == (
            site == "portal"
        ):
            return "other_site", [Diagnosis("error", f"{url}/sign-in: HTTP {page.status}")]
    protocol = "imap" if part == "receives" else "smtp"  # people sign in with an emailed link
    found = [Diagnosis(one.level, one.text) for one in request.support.call(CHECK_MAIL, protocol=protocol)]
    if found and found[0].level != "ok" and setup.address:  # a failed connection is reported first
        return _judge(protocol, found)
    if is_missing or not found:
        return "missing" if is_missing else f"no_{protocol}", found
    return _judge(protocol, found)


def _judge(server: str, found: Sequence[Diagnosis]) -> tuple[str, Sequence[Diagnosis]]:
    problems = [one for one in found if one.level != "ok"]
    return "passed" if not problems else "partly" if found[0].level == "ok" else server, problems


def _render(
    request: StaffRequest,
    setup: SetupResponse,
    tested: str = "",
    result: str = "",
    found: Sequence[Diagnosis] = (),
) -> Response:
    console, way = request.console.settings, find_way()
    return request.render(
        "mailbox.html",
        setup=setup,
        lines={part: write_lines(groups, way) for part, groups in find_missing(setup, console).items()},
        way=way,
        file=find_settings_file(),
        ports={"sign_in": console.port, "portal": int(os.environ.get("GARANT_PORTAL_PORT") or 28086)},
        urls={"sign_in": console.oidc_issuer or console.url, "portal": console.portal_url},
        logins={"sends": setup.smtp_login, "receives": setup.imap_login},
        provider=_PROVIDERS.get(setup.provider or ""),
        skipped=request.support.call(COUNT_SKIPPED_EMAILS) if setup.imap_login else [],
        guides=_GUIDES,
        tested=tested,
        result=result,
        found=found,
    )
