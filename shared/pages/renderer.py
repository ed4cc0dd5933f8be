"""Renders pages from `templates/`. Translations are in one file per language: beside a screen's templates, or
in `layout/` if all pages share them."""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from datetime import date
from functools import cache, lru_cache
from importlib.resources import files
from typing import Any, Protocol

from jinja2 import Environment, PackageLoader, StrictUndefined, select_autoescape

from garant.choices import LANGUAGES, Language
from garant.client.answer import Answer
from garant.time import format_instant, parse_instant
from shared.figures.late_wording import is_harmless, late_locale, word_late_fact
from shared.figures.month_wording import (
    word_exclusion_cost,
    word_termination,
    word_ticket_changes,
    word_zero_credit,
)
from shared.locales.durations import format_minutes
from shared.locales.locale import Locale, read_translations
from shared.locations.formats import FORMATS
from shared.pages.forms import Form
from shared.pages.invoicing_words import word_blocked, word_invoicing_limits
from shared.targets.kinds import list_kinds

_PACKAGE = "services.console"


class PageRequest(Protocol):
    """The parts of a `PageContext` that rendering needs."""

    locale: Locale
    form: Form
    now: int

    @property
    def zone(self) -> str: ...

    @property
    def name_credit(self) -> Callable[..., str]: ...


@cache
def read_locale(language: Language, screen: str, *more: str) -> Locale:
    """Returns a locale with the translations of `layout`, `screen` and the `more` folders. Later ones win."""
    texts = read_translations(_PACKAGE, "templates/layout", language)
    for folder in (screen, *more):
        if files(_PACKAGE).joinpath("templates", folder, f"{language}.toml").is_file():
            texts |= read_translations(_PACKAGE, f"templates/{folder}", language)
    return Locale(language, texts)


@cache
def asset_url(name: str) -> str:
    """Returns the URL of a file in `static/`, with a content hash so that browsers may cache it for ever."""
    content = files(_PACKAGE).joinpath("static", name).read_bytes()
    return f"/static/{name}?{hashlib.sha256(content).hexdigest()[:10]}"


def render_page(template: str, context: PageRequest, values: dict[str, Any]) -> str:
    """Renders a page as HTML, with `values` and the common variables that the console's README.md lists."""
    locale = context.locale

    def milliseconds(instant: str | int) -> int:
        return parse_instant(instant) if isinstance(instant, str) else instant

    shared = {
        "request": context,
        "locale": locale,
        "t": locale.text,
        "form": context.form,
        "ms": milliseconds,
        "iso": lambda instant: instant if isinstance(instant, str) else format_instant(instant),
        "work_time": format_minutes,
        "exact": lambda instant: locale.instant(milliseconds(instant), context.zone),
        "credit_name": context.name_credit,
        "day": lambda day: locale.short_day(date.fromisoformat(day) if isinstance(day, str) else day),
        "recent": lambda instant: locale.recent(milliseconds(instant), context.now, context.zone),
        "distance": lambda instant: locale.distance(milliseconds(instant), context.now),
    }
    return render_template(template, **{**shared, **values})


def render_template(template: str, /, **values: Any) -> str:
    """Renders a template with only these `values`, for a page that needs no request."""
    return _environment().get_template(template).render(values)


class _Environment(Environment):
    def getitem(self, obj: Any, argument: Any) -> Any:
        """Makes Jinja read an API `Answer` by attribute, never by key. Filters like `map` and `selectattr`
        would try the key first, and get the raw JSON, such as a date's text instead of the date."""
        return self.getattr(obj, argument) if isinstance(obj, Answer) else super().getitem(obj, argument)


@cache
def _environment() -> Environment:
    environment = _Environment(
        loader=PackageLoader(_PACKAGE),
        autoescape=select_autoescape(default=True),
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        auto_reload=False,
    )
    environment.globals.update(asset=asset_url, languages=[read_locale(one, "layout") for one in LANGUAGES])
    environment.tests["harmless"] = is_harmless
    environment.globals.update(late_locale=late_locale, word_late_fact=word_late_fact)
    environment.globals.update(word_termination=word_termination, word_zero_credit=word_zero_credit)
    environment.globals.update(word_exclusion_cost=word_exclusion_cost)
    environment.globals.update(word_ticket_changes=word_ticket_changes, list_check_kinds=list_kinds)
    environment.globals.update(word_blocked=word_blocked, word_invoicing_limits=word_invoicing_limits)
    environment.globals.update(name_monitor=lambda key: FORMATS[key].product)
    icons: Any = environment.get_template("layout/icons.html").module
    icons.icon = lru_cache(256)(icons.icon)  # each row of a list has one, and a macro is slow to call
    return environment
