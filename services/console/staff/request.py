"""The request context of the screens' handlers: the signed-in person, the form and the service clients."""

from __future__ import annotations

import base64
import copy
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import cached_property, partial
from typing import Annotated, Any
from urllib.parse import unquote

import structlog
from fastapi import Depends, Request
from starlette.concurrency import run_in_threadpool
from starlette.datastructures import FormData, UploadFile
from starlette.types import Message

from garant.choices import Language
from garant.client import BILLING, SLA, STATUS, SUPPORT, ServiceClient
from garant.client.author import CONTACT_PREFIX
from garant.client.billing.subscriptions import GET_REGION, RegionResponse
from garant.client.support.contacts import NO_CUSTOMER
from garant.client.support.profile import GET_SEVERITIES, Brand, Profile, SeverityTexts
from garant.client.support.staff import LIST_STAFF, StaffMember
from garant.time import parse_instant
from services.console.access.browser_security import LIVE_HEADER
from services.console.access.sessions import Session, Sessions
from services.console.lookups.colleagues import read_colleagues, read_contact_name
from services.console.lookups.customers import Customers
from services.console.lookups.features import KnownFeatures
from services.console.lookups.target_lists import TargetLists
from services.console.lookups.zone import ConsoleZone
from services.console.people import Person
from services.console.rendering import RENDERER, read_locale
from services.console.settings import ConsoleSettings
from services.console.staff.conditions import PageConditions
from services.console.staff.hidden_rows_question import HiddenRowsQuestion
from services.console.staff.menu import MenuEntry, read_menu
from services.console.staff.picker import CustomerNames, Picker, SubscriptionNames, TargetOptions
from shared.clock import Clock
from shared.pages.context import PageContext, choose_language
from shared.pages.errors import ForeignForm, SignInNeeded
from shared.profile.reader import KnownProfile
from shared.security.link_secrets import hide_link_secrets
from shared.user_input.text_files import CodePage, find_code_page

log = structlog.get_logger()

_TIMEOUT_S = 10.0
"""How long a page waits for a service. After that, an error is more useful than a longer wait."""
NOTICE_COOKIE, LANGUAGE_COOKIE = "garant-notice", "garant-language"


class Console:
    """The state that all requests to the console share."""

    def __init__(self, settings: ConsoleSettings, sessions: Sessions, clock: Clock) -> None:
        self.settings, self.sessions, self.clock = settings, sessions, clock
        self.zone = ConsoleZone(settings, clock)
        self.profile = KnownProfile(SUPPORT.call, clock)
        self.features = KnownFeatures(BILLING), KnownFeatures(SUPPORT)
        self.target_lists = TargetLists()
        self.calls = ThreadPoolExecutor(32, "call")
        """The thread pool for calling several services at the same time."""
        self.conditions = PageConditions(self.calls)
        self.imports = ThreadPoolExecutor(2, "import")
        """The thread pool for imports and previews. It is small, as each holds a whole file in memory."""


class RequestContext(PageContext):
    """A request to the console. `billing`, `support`, `status` and `sla` call the services on behalf of the
    signed-in `person`. A service that does not answer raises ServiceAway, which becomes an error page."""

    renderer = RENDERER
    notice_cookie = NOTICE_COOKIE
    code_page: CodePage | None = None
    hidden_rows = HiddenRowsQuestion({}, b"")

    def __init__(
        self, request: Request, console: Console, session: Session | None, form: FormData | None = None
    ) -> None:
        self.console, self.session = console, session
        parents = {screen.name: screen.parent for screen in read_menu()}
        name = request.url.path.split("/")[1]
        screen = name if name in parents else "layout"
        self.menu_entry = parents.get(screen) or screen
        locale = read_locale(choose_language(request, LANGUAGE_COOKIE), self.menu_entry, screen)
        secure = console.settings.secure
        super().__init__(
            request, screen, locale, form, now=console.clock(), calls=console.calls, secure=secure
        )

    @property
    def person(self) -> Person:
        """Who is signed in. Raises SignInNeeded."""
        if self.session is None:
            raise SignInNeeded
        return self.session.person

    @cached_property
    def zone(self) -> str:
        """The time zone of all times and dates on the page, including those typed into its form."""
        return self.console.zone.read(self.profile.zone)

    @property
    def profile(self) -> Profile:
        """The vendor's profile, as support last gave it."""
        return self.console.profile.read()

    @property
    def languages(self) -> tuple[Language, ...]:
        """The languages that the vendor offers to its customers."""
        return Brand(language=self.profile.language, languages=self.profile.languages).offered_languages()

    @cached_property
    def features(self) -> list[list[str] | None]:
        asked = [self.start(partial(one.read, self.now)) for one in self.console.features]
        return [wait() for wait in asked]

    @cached_property
    def region(self) -> RegionResponse:
        """The defaults for new customers. Empty if billing is down, but no customer can be added then."""
        return self.start(lambda: self.billing.call(GET_REGION))() or GET_REGION.read({})

    @cached_property
    def severity_texts(self) -> SeverityTexts:
        return self.unless_away(lambda: self.support.call(GET_SEVERITIES)) or {}

    @cached_property
    def colleagues(self) -> dict[str, str]:
        """Maps staff ids to display names. In templates, use `colleague(id)`."""
        is_local = not self.console.settings.oidc_issuer
        return read_colleagues(self.support, self.person, is_local=is_local, list_staff=lambda: self.staff)

    @cached_property
    def staff(self) -> list[StaffMember]:
        """The staff whom support knows, with their roles."""
        return self.support.call(LIST_STAFF)

    @cached_property
    def customers(self) -> Customers:
        """Looks up customers' names. In templates, use `customer_name(account)` or `ui.customer(account)`."""
        return Customers(self.billing, self.support, self.locale.text("without_customer"))

    @cached_property
    def pickers(self) -> dict[str, Picker]:
        return {
            "customers": CustomerNames(self, self.customers),
            "subscriptions": SubscriptionNames(self, self.billing),
            "targets": TargetOptions(self, self.status, ("console", "file")),
            "console-targets": TargetOptions(self, self.status, ("console",)),
        }

    def name_target(self, target: str) -> str:
        return self.pickers["targets"].read_names([target])[target] if self.is_signed_in else target

    def name_subscription(self, subscription: str) -> str:
        return self.pickers["subscriptions"].read_names([subscription])[subscription]

    @property
    def is_signed_in(self) -> bool:
        return self.session is not None

    @property
    def is_merging(self) -> bool:
        """Whether the page is rendered only to read an edit form's stored values, so that nobody sees it."""
        return self.request.headers.get(LIVE_HEADER) == "merge"

    @property
    def is_restricted(self) -> bool:
        """Whether the session is restricted, so that only forms marked `is_routine` may be sent."""
        return self.session is not None and self.session.is_restricted(self.now)

    @property
    def form_token(self) -> str:
        """The CSRF token that each form sends back, to prove that it came from the console."""
        return "" if self.session is None else self.console.sessions.form_token(self.session)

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
        return client  # a form gets the full timeout: its change takes effect even if we stop waiting

    def template_values(self) -> dict[str, Any]:
        return {
            "person": self.session and self.session.person,
            "colleague": self.name_colleague,
            "customer_name": lambda account: self.customers.name(account),
            "NO_CUSTOMER": NO_CUSTOMER,
        }

    def on_screen(self, screen: MenuEntry) -> RequestContext:
        """A copy that uses `screen`'s translations, and tracks unreachable services (`away`) separately."""
        other = copy.copy(self)
        other.screen, other.locale = screen.name, read_locale(self.locale.language, screen.name)
        other.customers, other.away = self.customers, []
        return other

    def name_colleague(self, author: str | None) -> str:
        """Returns the display name of an author, or "API client" for a program."""
        if author and author.startswith(CONTACT_PREFIX):
            name = read_contact_name(self.support, author.removeprefix(CONTACT_PREFIX))
            return self.locale.text("contact_in_portal", name=name)
        return self.colleagues.get(author, author) if author else self.locale.text("somebody")

    def who_and_when(self, author: str | None, at: str | int) -> dict[str, str]:
        """The `name` and `time` in texts such as "{name} did that already, {time}."."""
        time = self.locale.recent(parse_instant(at) if isinstance(at, str) else at, self.now, self.zone)
        return {"name": self.name_colleague(author), "time": time}

    def read_files(self, name: str) -> list[dict[str, str]]:
        """Returns the files uploaded in the field `name`, each as a name and base64 content for support."""
        chosen = [one for one in self._sent.getlist(name) if isinstance(one, UploadFile) and one.filename]
        return [
            {"name": one.filename or "", "content": base64.b64encode(one.file.read()).decode()}
            for one in chosen
        ]

    def read_file(self, name: str) -> bytes | None:
        """The content of the one file that was chosen in the field `name`."""
        chosen = self._sent.get(name)
        return chosen.file.read() if isinstance(chosen, UploadFile) and chosen.filename else None

    def read_sheet(self) -> bytes | None:
        """The content of the table that was chosen for an import. Also sets `code_page` and `hidden_rows`
        for its preview."""
        data = self.read_file("file")
        self.code_page = find_code_page(data) if data else None
        self.hidden_rows = HiddenRowsQuestion(self.form.values, data or b"")
        return data

    def announce(self, subject: str) -> None:
        """Tells open pages to reload what they show of `subject`, for changes that publish no event."""
        self.request.app.state.live.announce_from_thread(subject)

    def links(self) -> Iterator[dict[str, str]]:
        """Yields a navigation link for each screen and each of its tabs, in this person's language. A link's
        `entry` names the menu item that it belongs to. To hide an unused feature from the menu, `entry` is
        "", unless the person is on that screen."""
        for screen in read_menu():
            text, entry = read_locale(self.locale.language, screen.name).text, screen.parent or screen.name
            link = {"id": screen.name, "url": f"/{screen.name}", "name": text("screen"), "entry": entry}
            if screen.needs and not self.uses(screen.needs):
                if screen.name == "invoices" and not self.uses("invoicing"):
                    link["name"] = text("menu_to_deduct")  # the page lists credits for the external system
                elif screen.name != self.screen:
                    link["entry"] = ""
            yield link | {"shortcut": screen.shortcut}
            for tab in screen.tabs:
                yield link | {"id": "", "url": f"/{screen.name}/{tab}", "name": text(tab), "shortcut": ""}

    def list_tabs(self) -> dict[str, str]:
        """The names of the tabs above this page, by their addresses."""
        return {link["url"]: link["name"] for link in self.links() if link["entry"] == self.menu_entry}


async def read_context(request: Request) -> RequestContext:
    """Builds the request context for a signed-in person, and merges an edit form with the current values.
    Raises SignInNeeded and ForeignForm."""
    console: Console = request.app.state.console
    session: Session | None = request.state.session
    if session is None:
        raise SignInNeeded
    form = FormData()
    if request.method == "POST":
        sent = (await request.form(max_fields=1_000)).multi_items()
        # A restricted session could read a sign-in link in a note or a reply, and start a full one with it.
        form = FormData(
            [(name, hide_link_secrets(one) if isinstance(one, str) else one) for name, one in sent]
        )
        token = request.headers.get("garant-form") or str(form.get("form", ""))
        if not console.sessions.accepts(token, session):
            raise ForeignForm
        console.zone.doubt()
        console.conditions.forget()
    await run_in_threadpool(console.profile.read)  # its country decides how numbers are written
    context = RequestContext(request, console, session, form)
    # Previews send an edit form's fields to other addresses.
    if unquote(context.form.values.get("edits", "")) == request.scope["path"]:
        await run_in_threadpool(context.form.merge, await _open_page(request))
    return context


async def _open_page(request: Request) -> str:
    """Returns the HTML that a GET of the request's address gives now. Raises what its handler raises."""
    chunks: list[bytes] = []

    async def collect(message: Message) -> None:
        chunks.append(message.get("body", b""))

    headers = [(LIVE_HEADER.encode(), b"merge"), *request.scope["headers"]]
    scope = {**request.scope, "method": "GET", "headers": headers, "starlette.exception_handlers": ({}, {})}
    await request.app.router(scope, request.receive, collect)
    return b"".join(chunks).decode()


StaffRequest = Annotated[RequestContext, Depends(read_context)]
"""The first parameter of a screen's handlers."""
