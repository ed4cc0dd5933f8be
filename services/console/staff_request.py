"""What the handlers of screens work with: who asks, what was typed, the services, and the pages to answer
with."""

from __future__ import annotations

import base64
import copy
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import cached_property
from typing import Annotated, Any
from urllib.parse import quote, unquote

import structlog
from fastapi import Depends, Request
from fastapi.responses import HTMLResponse, RedirectResponse, Response
from starlette.datastructures import FormData, UploadFile

from services.console.colleagues import read_colleagues
from services.console.console_zone import ConsoleZone
from services.console.customers import Customers
from services.console.forms import Form
from services.console.page_renderer import read_locale, render_page
from services.console.people import Person
from services.console.screen import Screen, SignInNeeded, find_screens
from services.console.sessions import Session, Sessions
from services.console.settings import ConsoleSettings
from shared.api_client import BILLING, SLA, STATUS, SUPPORT, RequestRefused, ServiceAway, ServiceClient
from shared.calendar import local_date
from shared.credit_periods import is_quarter, period_dates
from shared.database import Clock
from shared.locale import LANGUAGES, Language, Locale, preferred_language
from shared.terms import BUILT_IN
from shared.time import MINUTE, parse_instant

log = structlog.get_logger()

_TIMEOUT_S = 10.0
"""How long a page waits for a service: after that people would rather know that it does not answer."""
NOTICE_COOKIE, LANGUAGE_COOKIE = "garant-notice", "garant-language"


class ForeignForm(Exception):
    """What was sent does not come from a form of this session."""


class Console:
    """What all requests share."""

    def __init__(self, settings: ConsoleSettings, sessions: Sessions, clock: Clock) -> None:
        self.settings, self.sessions, self.clock = settings, sessions, clock
        self.zone = ConsoleZone(settings, clock)
        self.calls = ThreadPoolExecutor(32, "call")
        """For services that are asked at the same time."""
        self.imports = ThreadPoolExecutor(2, "import")
        """For imports and their previews, each of which holds a whole file in memory."""


class RequestContext:
    """A request of `person`. `billing`, `support`, `status` and `sla` call the services in that person's
    name; a service that does not answer raises ServiceAway, which becomes a page that says so."""

    def __init__(
        self, request: Request, console: Console, session: Session | None, form: FormData | None = None
    ) -> None:
        self.request, self.console, self.session = request, console, session
        self.now = console.clock()
        """This instant, in ms."""
        known = {screen.name for screen in find_screens()}
        name = request.url.path.split("/")[1]
        self.screen = name if name in known else "layout"
        self.locale: Locale = read_locale(_language(request), self.screen)
        self._sent = form or FormData()
        self.form = Form(_typed(self._sent), self.locale)
        self.away: list[str] = []
        """The services that did not answer; the page names them."""

    @property
    def person(self) -> Person:
        """Who is signed in. Raises SignInNeeded."""
        if self.session is None:
            raise SignInNeeded
        return self.session.person

    @cached_property
    def zone(self) -> str:
        """The time zone of every instant and date on the page, and in its form."""
        return self.console.zone.read()

    @property
    def named_zone(self) -> str:
        """The time zone where pages name it, since staff may live in another one; "" for the built-in one."""
        return "" if self.zone == BUILT_IN.zone else self.zone

    @cached_property
    def colleagues(self) -> dict[str, str]:
        """The names of staff, by the ids that services answer with. Templates have `colleague(id)`."""
        return read_colleagues(self.support, self.person, is_local=not self.console.settings.oidc_issuer)

    @cached_property
    def customers(self) -> Customers:
        """The names of customers. Templates have `customer_name(account)` and `ui.customer(account)`."""
        return Customers(self.billing, self.support)

    @property
    def form_token(self) -> str:
        """What each form sends along, as proof that it is ours."""
        return "" if self.session is None else self.console.sessions.form_token(self.session)

    @property
    def path(self) -> str:
        """The address of this page, without the host."""
        url = self.request.url
        return f"{url.path}?{url.query}" if url.query else url.path

    @property
    def billing(self) -> ServiceClient:
        return self._client(BILLING)

    @property
    def support(self) -> ServiceClient:
        return self._client(SUPPORT)

    @property
    def status(self) -> ServiceClient:
        return self._client(STATUS)

    @property
    def sla(self) -> ServiceClient:
        return self._client(SLA)

    def _client(self, service: ServiceClient) -> ServiceClient:
        client = service._replace(author=self.person.id)
        if self.request.method == "GET":
            return client._replace(timeout_s=_TIMEOUT_S)
        return client  # a form waits as long as any program: it has its effect also where nobody waits

    def on_screen(self, screen: Screen) -> RequestContext:
        """This request with the texts of another screen, and an `away` of its own."""
        other = copy.copy(self)
        other.screen, other.locale = screen.name, read_locale(self.locale.language, screen.name)
        other.customers, other.away = self.customers, []
        return other

    def call_all(self, calls: Mapping[str, Callable[[], Any]]) -> dict[str, Any]:
        """The results of several calls that run at the same time. Where a service is away, or refuses the
        console's token, the result is None, and the page says that this part is missing."""
        running = {name: self.console.calls.submit(call) for name, call in calls.items()}
        results: dict[str, Any] = {}
        for name, call in running.items():
            try:
                # Waiting only for calls that have a thread: else calls that make calls could take every
                # thread of the pool, and wait for ever.
                results[name] = calls[name]() if call.cancel() else call.result()
            except RequestRefused as problem:
                if not isinstance(problem, ServiceAway) and problem.status != 401:
                    raise
                results[name] = None
                if problem.service not in self.away:
                    self.away.append(problem.service)
                    log.warning("console.part_missing", service=problem.service, reason=str(problem))
        return results

    def name_colleague(self, author: str | None) -> str:
        """What people call the author of something; "Somebody" for a program."""
        return self.colleagues.get(author, author) if author else self.locale.text("somebody")

    def who_and_when(self, author: str | None, at: str) -> dict[str, str]:
        """The `name` and `time` in texts such as "{name} did that already, {time}."."""
        time = self.locale.recent(parse_instant(at), self.now, self.zone)
        return {"name": self.name_colleague(author), "time": time}

    def name_credit(self, cause: str, period: str) -> str:
        """What a credit is for: "Uptime in November 2026"."""
        if cause == "outage":
            day = local_date(parse_instant(period), self.zone)
            return self.locale.text("credit_for_outage", day=self.locale.short_day(day))
        if (dates := period_dates(period)) is None:
            return period
        if is_quarter(period):
            return self.locale.text("credit_for_quarter", quarter=self.locale.quarter(dates[0]))
        return self.locale.text("credit_for_uptime", month=self.locale.month(dates[0]))

    def read_files(self, name: str) -> list[dict[str, str]]:
        """The files that were chosen in the field `name`, as support's API takes them."""
        chosen = [one for one in self._sent.getlist(name) if isinstance(one, UploadFile) and one.filename]
        return [
            {"name": one.filename or "", "content": base64.b64encode(one.file.read()).decode()}
            for one in chosen
        ]

    def read_file(self, name: str) -> bytes | None:
        """The content of the one file that was chosen in the field `name`."""
        chosen = self._sent.get(name)
        return chosen.file.read() if isinstance(chosen, UploadFile) and chosen.filename else None

    def announce(self, subject: str, *ids: str) -> None:
        """Lets open pages reload what they show of `subject`, where no event tells them."""
        self.request.app.state.live.announce_from_thread(subject, *ids)

    def render(self, template: str, status: int | None = None, **values: Any) -> Response:
        """A page from the screen's template folder, unless `template` names another one. Its status is 422
        where the form has errors."""
        notice = unquote(self.request.cookies.get(NOTICE_COOKIE, ""))
        path = template if "/" in template else f"{self.screen}/{template}"
        html = render_page(path, self, {"notice": notice, **values})
        response = HTMLResponse(html, status or (422 if self.form.errors else 200))
        if self.request.method == "POST":
            response.headers["HX-Push-Url"] = "false"  # nothing is at this address to come back to
        if NOTICE_COOKIE in self.request.cookies:
            response.delete_cookie(NOTICE_COOKIE)
        return response

    def redirect(self, url: str, notice: str = "") -> Response:
        """Leads to another page of the console after a form has done its work. That page shows `notice` for a
        moment."""
        response = RedirectResponse(url, 303)
        if notice:
            arguments = self.console.sessions.cookie_arguments(NOTICE_COOKIE, quote(notice), MINUTE)
            response.set_cookie(**arguments)
        return response

    def name_services(self, names: Iterable[str]) -> str:
        """Services as people call them: "Billing and Support"."""
        return self.locale.listing([self.locale.text(f"service_{name}") for name in names])

    def links(self) -> Iterator[dict[str, str]]:
        """The screens in the menu, in this person's language."""
        for screen in find_screens():
            name = read_locale(self.locale.language, screen.name).text("screen")
            yield {"id": screen.name, "url": f"/{screen.name}", "name": name, "shortcut": screen.shortcut}


def _typed(form: FormData) -> dict[str, str]:
    return {name: value for name, value in form.items() if isinstance(value, str)}


def _language(request: Request) -> Language:
    """The language that the person chose, else the first one that the browser asks for and we have."""
    chosen = request.cookies.get(LANGUAGE_COOKIE)
    own = next((one for one in LANGUAGES if one == chosen), None)
    return own or preferred_language(request.headers.get("accept-language", "")) or "en"


async def read_context(request: Request) -> RequestContext:
    """The context of a request of somebody who is signed in. Raises SignInNeeded and ForeignForm."""
    console: Console = request.app.state.console
    session: Session | None = request.state.session
    if session is None:
        raise SignInNeeded
    form = FormData()
    if request.method == "POST":
        form = await request.form(max_fields=1_000)
        token = request.headers.get("garant-form") or str(form.get("form", ""))
        if not console.sessions.accepts(token, session):
            raise ForeignForm
        console.zone.doubt()
    return RequestContext(request, console, session, form)


StaffRequest = Annotated[RequestContext, Depends(read_context)]
"""The first parameter of a screen's handlers."""
