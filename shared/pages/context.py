"""The request context that staff and customer pages share: language, time zone, form input and response
helpers. Code that both the console and the portal use takes a `PageContext`."""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from datetime import date
from functools import cache, cached_property
from typing import Any, get_args
from urllib.parse import quote, unquote

import structlog
from fastapi import Request
from fastapi.responses import HTMLResponse, RedirectResponse, Response
from starlette.datastructures import FormData

from garant.choices import LANGUAGES, Language, Severity
from garant.client import RequestRefused, ServiceAway
from garant.client.support.profile import SeverityTexts
from garant.terms import BUILT_IN
from garant.time import MINUTE, parse_instant
from shared.calendar import local_date
from shared.locales.locale import Locale, preferred_language
from shared.pages.browser_security import cookie_arguments
from shared.pages.forms import Form
from shared.pages.renderer import Renderer, render_page
from shared.profile.features import Feature
from shared.terms.credit_periods import credit_day, read_period, split_credit_id

log = structlog.get_logger()


class PageContext(ABC):
    """The context of one page request, made at `now` (ms). `screen` is the folder of its templates, `calls`
    is the thread pool for `start`, and `secure` says whether cookies go over https only."""

    renderer: Renderer
    notice_cookie: str

    def __init__(
        self,
        request: Request,
        screen: str,
        locale: Locale,
        form: FormData | None,
        *,
        now: int,
        calls: ThreadPoolExecutor,
        secure: bool,
    ) -> None:
        self.request, self.screen, self.locale, self.now = request, screen, locale, now
        self._calls, self._secure = calls, secure
        self._sent = form or FormData()
        self.form = Form({name: one for name, one in self._sent.items() if isinstance(one, str)}, locale)
        self.away: list[str] = []
        """The services that did not answer; the page names them."""

    @cached_property
    @abstractmethod
    def zone(self) -> str:
        """The time zone of every instant and date on the page, and in its form."""

    @property
    @abstractmethod
    def form_token(self) -> str:
        """The CSRF token that each form on the page must submit."""

    @property
    @abstractmethod
    def is_signed_in(self) -> bool:
        """Whether the visitor is signed in. It is false on the page of a shared link to a credit."""

    @abstractmethod
    def template_values(self) -> dict[str, Any]:
        """Returns template variables to add to those of `render_page`. `person` is None except for staff."""

    @property
    def named_zone(self) -> str:
        """The time zone to print on the page for readers who live elsewhere, or "" for the default zone."""
        return "" if self.zone == BUILT_IN.zone else self.zone

    @property
    def today(self) -> date:
        """The date of `now` in `zone`."""
        return local_date(self.now, self.zone)

    @property
    def path(self) -> str:
        """The address of this page, without the host."""
        url = self.request.url
        return f"{url.path}?{url.query}" if url.query else url.path

    def start[T](self, call: Callable[[], T]) -> Callable[[], T | None]:
        """Starts a call to a service in another thread, and returns a function that waits for its result.

        If the service is unreachable or refuses our token, the result is None, and the page says that this
        part is missing.
        """
        running = self._calls.submit(call)

        # A call that has no thread yet is run by the waiter. Otherwise nested calls could occupy every thread
        # of the pool, and deadlock.
        return cache(lambda: self.unless_away(call if running.cancel() else running.result))

    def unless_away[T](self, call: Callable[[], T]) -> T | None:
        """Runs `call` in this thread. Returns None if the service is unreachable or refuses our token."""
        try:
            return call()
        except RequestRefused as problem:
            if not isinstance(problem, ServiceAway) and problem.status != 401:
                raise
            if problem.service not in self.away:
                self.away.append(problem.service)
                log.warning("console.part_missing", service=problem.service, reason=str(problem))
            return None

    def call_all(self, calls: Mapping[str, Callable[[], Any]]) -> dict[str, Any]:
        """Runs the calls concurrently with `start`, and returns their results under the same keys."""
        running = {name: self.start(call) for name, call in calls.items()}
        return {name: wait() for name, wait in running.items()}

    @cached_property
    def features(self) -> list[list[str] | None]:
        """For each service, the features that it reports as in use, or None if it has not answered."""
        return [None]

    def uses(self, feature: Feature) -> bool:
        """Whether to show `feature`. True if any service uses it, or if any service has not answered."""
        return any(known is None or feature in known for known in self.features)

    @cached_property
    def severity_texts(self) -> SeverityTexts:
        """The vendor's own names and definitions of the severities, from the terms in force."""
        return {}

    def severity_words(self, part: str = "name") -> dict[str, str]:
        """Returns the vendor's own "name" or "definition" of each severity, in the page's language."""
        return self.severity_texts.get(part, {}).get(self.locale.language, {})

    def name_severity(self, severity: str) -> str:
        """Returns the vendor's name for a severity, or else Garant's default name."""
        return self.severity_words().get(severity) or self.locale.text(f"severity_{severity}")

    def severity_choices(self) -> list[tuple[str, str]]:
        return [(one, self.name_severity(one)) for one in get_args(Severity)]

    def name_target(self, target: str) -> str:
        """Returns a target's display name, which is its id unless the reader may see its name."""
        return target

    def name_targets(self, targets: Iterable[str]) -> str:
        return self.locale.listing([self.name_target(one) for one in targets])

    def name_subscription(self, subscription: str) -> str:
        """Returns a subscription's label. Staff see its customer, and customers see its product and plan."""
        return subscription

    def name_credit(self, cause: str, period: str, credit: str = "") -> str:
        """Returns a label like "Uptime in November 2026". A late response needs its credit id in `credit`."""
        cause, period = (cause, period) if cause else split_credit_id(credit)[1:]  # transfers have only an id
        if cause == "response":
            return self.locale.text("credit_for_response", ticket=split_credit_id(credit)[2])
        if cause == "goodwill":
            given = credit_day(period, self.zone)  # a transfer's id has no date
            return self.locale.text("credit_for_goodwill") + (
                f", {self.locale.short_day(given)}" if given else ""
            )
        if cause == "outage":
            day = local_date(parse_instant(period), self.zone)
            return self.locale.text("credit_for_outage", day=self.locale.short_day(day))
        if (found := read_period(period)) is None:
            return period
        return self.locale.text(f"credit_for_{found.length}", period=self.locale.calendar_period(*found))

    def render(self, template: str, status: int | None = None, **values: Any) -> Response:
        """Renders `template`, which is in the screen's folder unless its name has a slash. The status
        defaults to 422 if the form has errors."""
        # A request that a page makes by itself can overtake the redirect that the notice is meant for.
        is_background = "hx-request" in self.request.headers and "hx-boosted" not in self.request.headers
        notice = "" if is_background else unquote(self.request.cookies.get(self.notice_cookie, ""))
        path = template if "/" in template else f"{self.screen}/{template}"
        html = render_page(path, self, {"notice": notice, **self.template_values(), **values})
        response = HTMLResponse(html, status or (422 if self.form.errors else 200))
        if self.request.method == "POST":
            response.headers["HX-Push-Url"] = "false"  # keep the POST URL out of the browser's history
        if notice:
            response.delete_cookie(self.notice_cookie)
        return response

    def redirect(self, url: str, notice: str = "") -> Response:
        """Redirects to `url` after a form has succeeded. That page shows `notice` for a moment."""
        response = RedirectResponse(url, 303)
        if notice:
            response.set_cookie(**cookie_arguments(self.notice_cookie, quote(notice), MINUTE, self._secure))
        return response

    @property
    def back(self) -> str:
        """The path of the incident page that opened this form, to return to after saving. "" if none did."""
        back = self.form.values.get("back") or self.request.query_params.get("back", "")
        return back if re.fullmatch(r"/status-page/incidents/[a-z0-9]+", back) else ""

    def name_services(self, names: Iterable[str]) -> str:
        """Returns the services' display names as one phrase, such as "Billing and Support"."""
        return self.locale.listing([self.locale.text(f"service_{name}") for name in names])


def choose_language(request: Request, cookie: str, usual: Language | None = None) -> Language:
    """Returns the language stored in `cookie`, or else `usual`, or else the first supported language that the
    browser asks for, or else English."""
    own = next((one for one in LANGUAGES if one == request.cookies.get(cookie)), usual)
    return own or preferred_language(request.headers.get("accept-language", "")) or "en"
