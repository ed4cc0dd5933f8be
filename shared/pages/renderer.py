"""Renders pages from `templates/`, and finds their translations and static files. Translations are in one
file per language: beside the templates that use them, or in `layout/` if all pages share them."""

import hashlib
from collections.abc import Callable
from datetime import date
from functools import cache, cached_property, lru_cache
from importlib.resources import files
from itertools import product
from typing import Any, Protocol

from jinja2 import ChoiceLoader, Environment, PackageLoader, StrictUndefined, select_autoescape

from garant.choices import LANGUAGES, Language
from garant.client.answer import Answer
from garant.time import format_instant, parse_instant
from shared.figures.late_wording import is_harmless, late_locale, word_late_fact
from shared.figures.month_wording import word_termination, word_zero_credit
from shared.locales.durations import format_minutes
from shared.locales.locale import Locale, read_translations
from shared.pages.forms import Form


class PageRequest(Protocol):
    """The parts of a `PageContext` that rendering needs."""

    renderer: Renderer
    locale: Locale
    form: Form
    now: int

    @property
    def zone(self) -> str: ...

    @property
    def name_credit(self) -> Callable[..., str]: ...


def render_page(template: str, context: PageRequest, values: dict[str, Any]) -> str:
    """Renders a page as HTML, with `values` and the variables that every page has."""
    locale = context.locale

    def milliseconds(instant: str | int) -> int:
        return parse_instant(instant) if isinstance(instant, str) else instant

    shared: dict[str, Any] = {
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
    return context.renderer.environment.get_template(template).render(shared | values)


class _Environment(Environment):
    def getitem(self, obj: Any, argument: Any) -> Any:
        """Makes Jinja read an API `Answer` by attribute, never by key. Filters like `map` and `selectattr`
        would try the key first, and get the raw JSON, such as a date's text instead of the date."""
        return self.getattr(obj, argument) if isinstance(obj, Answer) else super().getitem(obj, argument)


class Renderer:
    """The templates, translations and static files of `shared.pages` and of an application's `packages`,
    and of nothing else. Folders of the same name add up. Every template can call the `functions`."""

    def __init__(self, *packages: str, **functions: Callable[..., object]) -> None:
        self._packages, self._functions = ("shared.pages", *packages), functions
        self.read_locale, self._asset_url = cache(self._read_locale), cache(self._hash_asset)

    def _read_locale(self, language: Language, *folders: str) -> Locale:
        """Returns a locale with the translations of `layout` and of the `folders`. Later ones win."""
        texts: dict[str, Any] = {}
        for folder, package in product(("layout", *folders), self._packages):
            if files(package).joinpath("templates", folder, f"{language}.toml").is_file():
                texts |= read_translations(package, f"templates/{folder}", language)
        return Locale(language, texts)

    def _hash_asset(self, name: str) -> str:
        """Returns the URL of a file in `static/`. Its content hash lets browsers cache it for ever."""
        (file,) = (one for package in self._packages if (one := files(package) / "static" / name).is_file())
        return f"/static/{name}?{hashlib.sha256(file.read_bytes()).hexdigest()[:10]}"

    @cached_property
    def environment(self) -> Environment:
        environment = _Environment(
            loader=ChoiceLoader([PackageLoader(package) for package in self._packages]),
            autoescape=select_autoescape(default=True),
            undefined=StrictUndefined,
            trim_blocks=True,
            lstrip_blocks=True,
            auto_reload=False,
        )
        environment.tests["harmless"] = is_harmless
        environment.globals.update(self._functions, asset=self._asset_url)
        environment.globals.update(languages=[self.read_locale(one) for one in LANGUAGES])
        environment.globals.update(late_locale=late_locale, word_late_fact=word_late_fact)
        environment.globals.update(word_termination=word_termination, word_zero_credit=word_zero_credit)
        icons: Any = environment.get_template("layout/icons.html").module
        icons.icon = lru_cache(256)(icons.icon)  # each row of a list has one, and a macro is slow to call
        return environment
