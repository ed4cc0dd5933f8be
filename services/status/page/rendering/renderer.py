"""Renders the status page's templates. The output depends only on the `Site` and the language."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from email.utils import format_datetime
from functools import cache, partial
from importlib.resources import files
from typing import Any
from urllib.parse import urlsplit

from jinja2 import Environment, PackageLoader, StrictUndefined, pass_context
from jinja2.runtime import Context
from markupsafe import Markup

from garant.choices import Language
from garant.time import format_instant
from services.status.page.content.model import Component, Day, Site, StatusChange
from services.status.page.rendering import uptime_bars
from services.status.page.rendering.locale import LOCALES, Locale
from services.status.page.rendering.overall_state import (
    component_state,
    count,
    overall_sentence,
    overall_state,
)
from services.status.page.rendering.plain_text import displayable, one_line
from services.status.page.rendering.text_links import feed_html, linked_paragraphs
from services.status.page.rendering.timeline import describe_outages, list_own_entries
from shared.profile.brand_files import brand_files
from shared.web.markdown import render_markdown

_FRAGMENTS_MOST = 20_000
_AS_OF = re.compile(rb'<time id="as-of" .*?</time>')


class PageRenderer:
    """Renders HTML pages. It caches the HTML of each component row and history entry until its content
    changes, so that rendering stays cheap when one of 500 components changes."""

    def __init__(self) -> None:
        self._fragments: dict[tuple[object, ...], tuple[object, Markup]] = {}
        self._shown: dict[str, tuple[Component, tuple[object, ...]]] = {}
        self._common: tuple[Site | None, dict[tuple[str, ...], dict[str, Any]]] = (None, {})

    def shown_values(self, component: Component) -> tuple[object, ...]:
        """Returns the component's displayed values. While they are unchanged, the same tuple is reused."""
        known = self._shown.get(component.id)
        if known is None or known[0] is not component:
            values = uptime_bars.shown_values(component)
            known = (component, known[1] if known is not None and known[1] == values else values)
            self._shown[component.id] = known
        return known[1]

    def page(
        self, site: Site, language: Language, template: str, path: str | None, **content: object
    ) -> bytes:
        """Renders the page at `path`, such as "en/components/web/index.html". If `path` is None, the page can
        be served at any URL and is hidden from search engines. `content` has extra template variables."""
        root, way, rest = _links(site, language, path)
        formats = LOCALES[language].formats
        known = self._common = self._common if self._common[0] is site else (site, {})
        if (key := (language, root, way, formats)) not in known[1]:
            known[1][key] = _common_context(site, language, root, way)
        context = {**known[1][key], "rest": rest, **content}
        parts = context["parts"]

        def component_line(component: Component, with_bars: bool) -> Markup:
            key = ("component", component.id, language, way, with_bars)
            depends = (self.shown_values(component), site.zone, formats)
            return self._fragment(key, depends, lambda: parts.component_line(component, with_bars))

        def change_entry(change: StatusChange) -> Markup:
            key = ("change", change.id, language, way)
            depends = (change, site.components[change.component].name, site.zone, formats)
            return self._fragment(key, depends, lambda: parts.change_entry(change))

        def day_rows(days: Sequence[Day], has_gaps: bool, caller: Callable[[Day], Markup]) -> Markup:
            """Renders a row per day, newest first. Rows are cached, as most components have equal figures."""
            shown = (day for day in reversed(days) if day.figure.window_ms > 0)
            rows = (self._fragment((day, language, has_gaps), formats, partial(caller, day)) for day in shown)
            return Markup("".join(rows))  # noqa: S704 - each row is markup

        fragments = {"component_line": component_line, "change_entry": change_entry, "day_rows": day_rows}
        return fill_template(template, **context, **fragments)

    def message(
        self,
        site: Site,
        language: Language,
        title: str,
        texts: Sequence[str],
        button: str = "",
        action: str = "",
    ) -> bytes:
        """Renders the response page of a form. With `button`, it has a button that posts to `action`."""
        content = {"heading": title, "texts": texts, "button": button, "action": action}
        return self.page(site, language, "message.html", None, has_times=False, **content)

    def _fragment(self, key: tuple[object, ...], depends: object, render: Callable[[], Markup]) -> Markup:
        known = self._fragments.get(key)
        if known is None or known[0] != depends:
            if len(self._fragments) >= _FRAGMENTS_MOST:
                self._fragments.clear()
            known = self._fragments[key] = (depends, render())
        return known[1]


def _common_context(site: Site, language: Language, root: str, way: str) -> dict[str, Any]:
    """The template variables shared by the pages of `site` with this language and these link prefixes."""
    locale, rendered = LOCALES[language], dict[tuple[str, ...], Markup]()
    product = locale.label(site.product, one_line(site.vendor))

    def shared(*key: str, caller: Callable[[], Markup]) -> Markup:
        """Renders the body of a template's `call` block once per `key`, and reuses it on later pages."""
        return rendered.get(key) or rendered.setdefault(key, caller())

    context = {
        "site": site,
        "locale": locale,
        "locales": [LOCALES[one] for one in site.brand.offered_languages()],
        "t": locale.text,
        "root": root,
        "way": way,
        "brand": brand_files(site.brand),
        "product": product,
        "title": locale.text("title", product=product),
        "section": "",
        "heading": "",
        "description": "",
        "has_times": True,
        "history_link": f"{way}history/{site.month_at(site.written_at):%Y-%m}/",
        "silence": _silence(site, locale),
        "shared": shared,
    }
    return {**context, "parts": _environment().get_template("parts.html").make_module(context)}


def _links(site: Site, language: Language, path: str | None) -> tuple[str, str, str | None]:
    """Returns the link prefix from the page at `path` to the site's root, the prefix to the language's
    folder, and the page's own path within that folder. The last is None if `path` is None."""
    if path is None:
        root = urlsplit(site.url).path.rstrip("/") + "/"
        return root, f"{root}{language}/", None
    if path == "index.html":
        return "", f"{language}/", ""
    rest = path.removeprefix(f"{language}/").removesuffix("index.html")
    way = "../" * rest.count("/")
    return f"{way}../", way, rest


def _silence(site: Site, locale: Locale) -> Markup | str:
    """Returns the notice that no monitoring report has arrived for too long, or "" if none is needed."""
    if not site.silent or not site.components:
        return ""
    if site.last_report_at is None:
        return locale.text("silent_never")
    return locale.markup("silent_since", time=locale.time(site.last_report_at, site.zone))


def renew_as_of(page: bytes, site: Site, language: Language) -> bytes:
    """Replaces the "as of" time in a rendered page with `site.as_of`."""
    time = LOCALES[language].time(site.as_of, site.zone, "as-of")
    return _AS_OF.sub(lambda _: time.encode(), page, count=1)


@cache
def asset(name: str) -> bytes:
    """The stylesheet (style.css) or the script (refresh.js)."""
    return files("services.status.page.rendering").joinpath(name).read_bytes()


@cache
def asset_name(name: str) -> str:
    """Returns the asset's file name with a hash of its content, so that caches can keep it for ever."""
    stem, _, suffix = name.partition(".")
    return f"{stem}.{hashlib.sha256(asset(name)).hexdigest()[:10]}.{suffix}"


def fill_template(template: str, **context: object) -> bytes:
    return _environment().get_template(template).render(context).encode()


@pass_context
def _render_post_mortem(page: Context, text: str) -> Markup:
    """Renders a post-mortem's Markdown. A preview (a page without a path) bypasses the cache, which would
    otherwise fill up with drafts."""
    return render_markdown.__wrapped__(text) if page["rest"] is None else render_markdown(text)


def _rfc822(ms: int) -> str:
    """Formats an instant as an RFC 822 date, as RSS requires."""
    return format_datetime(datetime.fromtimestamp(ms // 1_000, tz=UTC))


@cache
def _environment() -> Environment:
    environment = Environment(
        loader=PackageLoader("services.status.page.rendering"),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        auto_reload=False,
    )
    environment.filters.update(
        displayable=displayable,
        feed_html=feed_html,
        instant=format_instant,
        markdown=_render_post_mortem,
        one_line=one_line,
        rfc822=_rfc822,
    )
    environment.globals.update(
        stylesheet=asset_name("style.css"),
        script=asset_name("refresh.js"),
        paragraphs=linked_paragraphs,
        count=count,
        list_own_entries=list_own_entries,
        describe_outages=describe_outages,
        component_state=component_state,
        overall_state=overall_state,
        overall_sentence=overall_sentence,
        day_bars=uptime_bars.day_bars,
        missing_days=uptime_bars.missing_days,
        bars_summary=uptime_bars.summary,
    )
    return environment
