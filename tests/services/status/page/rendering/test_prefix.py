"""Behind a proxy that serves the page below a prefix, nothing leads out of that prefix."""

import re
from urllib.parse import urljoin

import httpx2 as httpx
import pytest
from msgspec.structs import replace

from services.status.page.rendering.page_folder import PageFolder
from services.status.page.server.app import build_app
from services.status.page.server.origin_client import Origin
from tests.services.status.kit import sites

URL = "https://vendor.example/status"


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    pages = tmp_path_factory.mktemp("prefix")
    PageFolder(pages).write(replace(sites.one_down(), url=URL, contact=""))
    return pages


@pytest.mark.parametrize(
    ("method", "path", "target"),
    [
        ("GET", "/", "/de/"),
        ("GET", "/en", "/en/"),
        ("GET", "/en/components/api", "/en/components/api/"),
        ("GET", "/en%2Fcomponents%2Fapi", "/en/components/api/"),
        ("POST", "/en/subscribe", "/en/subscribe/"),
        ("GET", "/en/confirm/token/", "/en/confirm/token"),
    ],
)
async def test_redirects_stay_below_the_prefix(folder, method, path, target):
    app = build_app(folder, Origin("http://never-asked.invalid"), secure=True)
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://inner") as client:
        answer = await client.request(method, path, headers={"Accept-Language": "de"})
    assert urljoin(URL + path, answer.headers["Location"]) == URL + target


def test_links_forms_and_scripts_stay_below_the_prefix(folder):
    links = {
        urljoin(f"{URL}/{file.relative_to(folder)}", link)
        for file in folder.rglob("*.*")
        for link in re.findall(r'(?:(?:href|src|action)="|<link>|"shortlink":")([^"<]*)', file.read_text())
    }
    assert f"{URL}/history.atom" in links
    assert {link for link in links if not link.startswith(f"{URL}/")} == set()
