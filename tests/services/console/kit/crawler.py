"""Follows the console's links and searches over HTTP, as each person and in each language."""

from __future__ import annotations

import re
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from html.parser import HTMLParser
from itertools import cycle, product
from urllib.parse import urldefrag, urlencode, urljoin, urlsplit

import httpx2 as httpx

from garant.choices import LANGUAGES
from services.console.people import LOCAL_PEOPLE
from services.console.rendering import read_locale
from services.console.staff.screen import find_screens
from tests.kit.effort import THOROUGH
from tests.kit.waiting import WITHIN_S
from tests.services.console.kit.console import OWN

ROUTES = [route for screen in find_screens() for route in screen.routes.routes if "GET" in route.methods]
_MISSING = [
    read_locale(language, "layout").text(key).partition("{")[0]
    for language, key in product(LANGUAGES, ("part_away", "search_missing"))
]
_UNFILLED = re.compile(r"\{[a-z_]+\}")
"""A translation that did not get its value. One that does not exist is a status 500."""
_VOID = ("br", "col", "hr", "img", "input", "link", "meta", "source", "wbr")


class Page(HTMLParser):
    """The addresses on a page: links, pictures, parts that load later, and its search form with `words`."""

    def __init__(self, html, words=()):
        super().__init__()
        self.links, self.texts, self._words, self._form = [], [], words, None
        self.feed(html)

    def handle_starttag(self, tag, attributes):
        values = dict(attributes)
        self.links += [values[name] for name in ("href", "src", "hx-get", "data-picker") if values.get(name)]
        self.texts += [values[name] for name in ("title", "aria-label", "placeholder") if values.get(name)]
        if tag == "form":
            self._form = values.get("action") if values.get("method") != "post" else None
        elif values.get("name") == "q" and (action := values.get("hx-get") or self._form):
            self.links += [f"{action}?{urlencode({'q': word})}" for word in self._words]

    def handle_data(self, data):
        self.texts.append(data)


class _MainButtons(HTMLParser):
    def __init__(self, html):
        super().__init__()
        self.labels, self._open = [], []  # each open element: its tag, is it out of sight, is it main
        self.feed(html)

    def handle_starttag(self, tag, attributes):
        if tag in _VOID:
            return
        values = dict(attributes)
        classes = set((values.get("class") or "").split())
        is_closed = tag in ("details", "dialog") and "open" not in values
        is_hidden = is_closed or tag == "template" or values.keys() & {"hidden", "popover"}
        is_hidden = is_hidden or "if-stacked" in classes or any(one[1] for one in self._open)
        is_bare = not values.keys() & {"class", "name"} and any(one[0] == "form" for one in self._open)
        looks_main = "button" in classes or (tag == "button" and ("main" in classes or is_bare))
        is_main = looks_main and "plain" not in classes and not is_hidden
        self.labels += [""] if is_main else []
        self._open.append((tag, is_hidden, is_main))

    def handle_endtag(self, tag):
        while any(one[0] == tag for one in self._open) and self._open.pop()[0] != tag:
            pass

    def handle_data(self, data):
        if any(one[2] for one in self._open):
            self.labels[-1] += data.strip()


def list_main_buttons(html):
    """The labels of the buttons that `console.css` fills with colour, and that a wide window shows before
    anything is opened."""
    return _MainButtons(html).labels


@contextmanager
def signed_in_client(address, person, language):
    """The client of somebody who has signed in."""
    # A connection that waits for its next turn may be closed by the server just as it is used.
    headers = OWN | {"Accept-Language": language, "Connection": "close"}
    with httpx.Client(base_url=address, headers=headers, timeout=WITHIN_S) as client:
        assert client.post("/sign-in", data={"person": person}).status_code == 303
        yield client


def find_route(link):
    """The kind of a page: "/tickets/{ticket}"."""
    path = urlsplit(link).path
    return next((one.path for one in ROUTES if one.path_regex.match(path)), path)


def crawl(address, words):
    """Opens each kind of page as each person and in each language (`THOROUGH`: in every combination), and
    every other link once, as each of them in turn. Every search form gets the `words`. Returns the links, and
    what is wrong."""
    waiting, links, kinds, problems = deque(["/today"]), {"/today"}, set(), []
    with ExitStack() as stack:
        everybody = [
            (person.id, language, stack.enter_context(signed_in_client(address, person.id, language)))
            for person, language in product(LOCAL_PEOPLE, LANGUAGES)
        ]
        for_new_kinds = everybody if THOROUGH else [*everybody[:: len(LANGUAGES) + 1], everybody[-1]]
        turns, threads = cycle(everybody), stack.enter_context(ThreadPoolExecutor(4))
        while waiting:
            link = waiting.popleft()
            if link.endswith("/evidence") and find_route(link) in kinds:
                continue  # each takes a replay of the journal
            is_new_kind = find_route(link) not in kinds and not re.search("^/static/|/pdf$", link)
            kinds.add(find_route(link))
            visitors = for_new_kinds if is_new_kind else [next(turns)]
            visits = [threads.submit(_visit, client, link, words) for _, _, client in visitors]
            for (person, language, _), visit in zip(visitors, visits, strict=True):
                found, problem = visit.result()
                if problem:
                    problems.append((link, person, language, problem))
                waiting += [one for one in found if one not in links]
                links.update(found)
    return links, problems


def _visit(client, link, words):
    """The console's own addresses on the page, and what is wrong with it."""
    response = client.get(link, follow_redirects=True)
    if response.status_code != 200:
        return [], f"status {response.status_code}"
    if not response.headers["content-type"].startswith("text/html"):
        return [], None
    page = Page(re.sub("(?s)<template.*?</template>", "", response.text), words)
    found = (urldefrag(urljoin(response.url.raw_path.decode(), one)).url for one in page.links)
    own = list(dict.fromkeys(one for one in found if one.startswith("/")))
    if any(text in response.text for text in _MISSING):
        return own, "a part is missing"
    if len(buttons := list_main_buttons(response.text)) > 1:
        return own, f"has several main buttons: {buttons}"
    # Reply templates and the manual show placeholders on purpose.
    has_placeholders = link.startswith(("/tickets/templates", "/manual"))
    unfilled = None if has_placeholders else _UNFILLED.search(" ".join(page.texts))
    return own, unfilled and f"shows {unfilled[0]}"
