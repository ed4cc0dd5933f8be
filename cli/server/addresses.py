"""The public addresses of one server: those of the status page, the portal and the console."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping

_NAME = re.compile(r"(?:https://)?((?:[a-z0-9-]+\.)+[a-z][a-z0-9-]*(?::\d{1,5})?)/?")


def read_address(typed: str) -> str | None:
    """The https:// address for a DNS name, or None if `typed` is not one."""
    name = _NAME.fullmatch(typed.strip().lower())
    return f"https://{name[1].removesuffix(':443')}" if name else None


def public_settings(addresses: Mapping[str, str]) -> dict[str, str]:
    """Returns the variables that set the status page's, portal's and console's URLs and enable sign-in."""
    values = {f"GARANT_{name.upper()}_PUBLIC_URL": url for name, url in addresses.items()} | {
        "GARANT_CONSOLE_CUSTOMER_URL": addresses["portal"],
        "GARANT_SUPPORT_CONSOLE_URL": addresses["console"],
    }
    if not os.environ.get("GARANT_CONSOLE_OIDC_ISSUER"):
        values["GARANT_CONSOLE_EMAIL_SIGN_IN"] = "true"
    return values
