"""Targets and their checks, as staff add them through the API."""

from __future__ import annotations

import asyncio
import html
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import httpx2 as httpx
import pytest
import trustme

from garant.events import TargetConfigured
from garant.events.codec import decode_as
from shared.kafka.blocking_reader import read_topic
from shared.kafka.publish import publish_events
from shared.settings import KafkaSettings
from shared.topics import PROBE_TARGETS
from tests.services.status.kit.service import TOKEN, StatusPage

PEM = trustme.CA().cert_pem.bytes().decode()
LONG = "/" + "%D0%B6" * 40
OPTIONS = {
    "host": "xn--mller-kva.example",
    "status": "200,401",
    "contains": ["Grüezi <b>", "ok"],
    "not_contains": ["oops"],
    "follow_redirects": False,
    "headers": [{"name": "Accept-Language", "value": "de, en;q=0.5"}],
    "ca_pem": PEM,
    "certificate_days": 0,
    "timeout_s": 2.5,
    "query": "up",
}


def fields_of(text):
    """What a browser sends of the target's form."""
    form = re.search(r'<form[^>]* id="target".*?</form>', text, re.DOTALL)[0]
    fields = dict(re.findall(r'<input[^>]* name="([^"]+)"[^>]* value="([^"]*)"', form))
    fields |= dict.fromkeys(re.findall(r'name="([^"]+)" checked', form), "on")
    fields |= re.findall(r'<textarea[^>]* name="([^"]+)"[^>]*>([^<]*)', form)
    fields |= re.findall(r'<select[^>]* name="([^"]+)".*?value="([^"]*)" selected', form, re.DOTALL)
    return {name: html.unescape(value).replace("\n", "\r\n") for name, value in fields.items()}


SHOP = {
    "name": "Webshop Müller",
    "host": "shop.example.ch",
    "checks": [{"check": "https:/health"}, {"check": "icmp", "required": False}],
    "locations": ["zurich", "paris"],
    "page_group": "group-1",
}


@pytest.fixture
def page(topics: KafkaSettings, tmp_path: Path) -> Iterator[StatusPage]:
    found = StatusPage(tmp_path / "home")
    found.start()
    found.wait_until_ready()
    yield found
    found.stop()


def ask(
    page: StatusPage, method: str, path: str, body: Any = None, author: str = "anna", key: str = ""
) -> httpx.Response:
    headers = {"Authorization": f"Bearer {TOKEN}", "Garant-Author": author}
    headers |= {"Idempotency-Key": key} if key else {}
    url = f"http://127.0.0.1:{page.api_port}{path}"
    return httpx.request(method, url, json=body, headers=headers, timeout=60, trust_env=False)


def publish(kafka: KafkaSettings, *events: Any) -> None:
    asyncio.run(publish_events(kafka, events, "/garant/test"))


def on_topic(kafka: KafkaSettings) -> list[TargetConfigured | None]:
    return [
        decode_as(TargetConfigured, one.value) if one.value else None
        for one in read_topic(kafka, PROBE_TARGETS)
        if not one.key.startswith(b"signing-key/")
    ]
