"""What the console, the portal and the public page show of a target."""

from __future__ import annotations

import json
from typing import NamedTuple

import lxml.html

from garant.client import STATUS
from garant.client.status.account_month import GET_ACCOUNT_MONTH
from garant.client.status.targets import GET_TARGET
from garant.time import parse_instant
from services.status.page.rendering.page_files import SiteFiles
from services.status.page.rendering.renderer import PageRenderer
from tests.system.outage_histories.installation import ACCOUNTS

_STATES = {
    **{"operational": "up", "major_outage": "down", "under_maintenance": "maintenance"},
    **{"up": "up", "down": "down", "blue": "maintenance"},
    "warn": "up",  # with an incident
}


class PublicPage(NamedTuple):
    text: str
    summary: dict
    everything: str
    """The front page, the history, the feed and the API's documents."""


class Shown(NamedTuple):
    """A target's state, its downtime in November, and the start and end of each outage that has ended."""

    state: str | None
    down_ms: int
    outages: list


def read_public_page(it):
    files = {one.path: one for one in SiteFiles(it.site(), "en", PageRenderer(), ()).all()}
    paths = "en/index.html", "api/v2/summary.json", "en/history/2026-11/index.html", "en/feed.json"
    front, summary, *others = (files[path].render().decode() for path in paths)
    return PublicPage(words_of(front), json.loads(summary), " ".join([front, summary, *others]))


def words_of(html):
    return " ".join(lxml.html.fromstring(html).text_content().split())


def open_page(browser, path):
    response = browser.get(path)
    assert response.status_code == 200, (path, response.text)
    return lxml.html.fromstring(response.text)


def read_console(it, target):
    details = STATUS.call(GET_TARGET, target)
    tag = open_page(it.console, f"/targets/{target}").xpath("//div[@class='head']/span/@class")[0]
    ended = [
        (parse_instant(one.starts_at), parse_instant(one.ends_at)) for one in details.outages if one.ends_at
    ]
    return Shown(_STATES.get(tag.split()[-1]), details.months[0].down_ms, sorted(ended))


def read_portal(it, target):
    (month,) = STATUS.call(GET_ACCOUNT_MONTH, ACCOUNTS[target], "2026-11").subscriptions
    tag = open_page(it.portals[target], "/").xpath("//ul[@class='systems']/li/span/@class")[0]
    ended = [(one.starts_at, one.ends_at) for one in month.outages if not one.is_ongoing]
    return Shown(_STATES.get(tag.split()[-1]), month.uptime.down_ms, sorted(ended))


def read_component(it, target, page):
    component = it.site().components[target]
    (listed,) = (one for one in page.summary["components"] if one["name"] == target.title())
    ended = [(one.starts_at, one.ends_at) for one in component.outages if one.ends_at]
    return Shown(_STATES.get(listed["status"]), component.months[0].figure.down_ms, sorted(ended))
