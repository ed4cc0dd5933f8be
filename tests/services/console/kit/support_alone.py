"""A console that reaches only the support service."""

from __future__ import annotations

from cli.local.ports import HOST, free_port
from tests.services.support.kit.basics import TOKEN

NOTHING = {"address": None} | dict.fromkeys(("sends", "receives", "authenticates"), False)


def use_support_alone(environment, url):
    environment.setenv("GARANT_SUPPORT_URL", url)
    environment.setenv("GARANT_SUPPORT_TOKEN", TOKEN)
    for other in ("SLA", "BILLING", "STATUS"):
        environment.setenv(f"GARANT_{other}_URL", f"http://{HOST}:{free_port()}")
        environment.setenv(f"GARANT_{other}_TOKEN", TOKEN)
