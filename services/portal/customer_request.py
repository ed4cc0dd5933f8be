"""The request context of the portal's handlers: the signed-in contact, service clients and page rendering."""

from __future__ import annotations

import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import cached_property
from typing import Annotated, Any

from fastapi import Depends, Request
from starlette.concurrency import run_in_threadpool
from starlette.datastructures import FormData
from starlette.exceptions import HTTPException

from garant import client as api_client
from garant.client import RequestRefused, ServiceClient, quote_path
from garant.client.billing.portal import GET_OWN_ACCOUNT, OwnAccount
from garant.client.status.account_month import GET_PORTAL_MONTH
from garant.client.support.profile import SeverityTexts
from services.portal.sessions import Contact, Session, check_session
from services.portal.settings import PortalSettings
from services.portal.vendor import KnownVendor, Vendor
from shared.clock import Clock
from shared.figures.month_wording import word_exclusion_cost, word_ticket_changes
from shared.pages.context import PageContext, choose_language
from shared.pages.errors import ForeignForm, SignInNeeded
from shared.pages.renderer import Renderer
from shared.profile.subscription_names import name_subscriptions
from shared.security.tokens import PORTAL_TOKEN

BILLING, SUPPORT, STATUS = (
    service._replace(token=PORTAL_TOKEN, timeout_s=10.0)
    for service in (api_client.BILLING, api_client.SUPPORT, api_client.STATUS)
)
LANGUAGE_COOKIE = "garant-portal-language"
_NAMES_TIMEOUT_S = 2.0
"""The timeout for looking up names. It is short, because a page can show ids instead."""
_FOLDERS = ("sign-in", "pages")
"""The folders of the texts that every page has. The last one also holds the portal's templates."""
_MENU = (
    ("overview", "/", "status-page"),
    ("tickets", "/tickets", "tickets"),
    ("credits", "/credits", "credits"),
    ("invoices", "/invoices", "invoices"),
    ("statements", "/statements", "terms"),
)
"""The name, URL and icon of each menu entry."""


class Portal:
    """The state that all requests to the portal share."""

    def __init__(self, settings: PortalSettings, clock: Clock) -> None:
        self.settings, self.clock = settings, clock
        self.vendor = KnownVendor(SUPPORT, clock)
        self.calls = ThreadPoolExecutor(32, "call")
        self.cookie_name = "__Host-garant-portal" if settings.secure else "garant-portal"


class CustomerContext(PageContext):
    """A request to the portal. `billing`, `support` and `status` call the services with the portal's token.
    If a service answers 404, the customer gets the "not found" page."""

    renderer = Renderer(
        "services.portal", word_exclusion_cost=word_exclusion_cost, word_ticket_changes=word_ticket_changes
    )
    notice_cookie = "garant-portal-notice"
    billing: ServiceClient = BILLING
    support: ServiceClient = SUPPORT
    status: ServiceClient = STATUS

    def __init__(self, request: Request, session: Session | None, form: FormData | None = None) -> None:
        portal: Portal = request.app.state.portal
        self.portal, self.session = portal, session
        language = choose_language(request, LANGUAGE_COOKIE, session.contact.language if session else None)
        if language not in self.vendor.brand.offered_languages():
            language = self.vendor.brand.default_language("en")
        locale, secure = self.renderer.read_locale(language, *_FOLDERS), portal.settings.secure
        super().__init__(
            request, _FOLDERS[-1], locale, form, now=portal.clock(), calls=portal.calls, secure=secure
        )

    @property
    def contact(self) -> Contact:
        """Who is signed in. Raises SignInNeeded."""
        if self.session is None:
            raise SignInNeeded
        return self.session.contact

    @property
    def account(self) -> str:
        """The only account that this request may see."""
        return self.contact.account

    @cached_property
    def vendor(self) -> Vendor:
        return self.portal.vendor.read()

    @cached_property
    def severity_texts(self) -> SeverityTexts:
        return self.vendor.severities

    @cached_property
    def zone(self) -> str:
        return self.vendor.zone

    @cached_property
    def own_account(self) -> OwnAccount | None:
        """The contact's account, or None if billing is down. A handler can set this to save the request."""
        with suppress(RequestRefused):
            return self.billing.call(GET_OWN_ACCOUNT, self.account, timeout_s=_NAMES_TIMEOUT_S)
        return None

    @cached_property
    def features(self) -> list[list[str] | None]:
        account = self.own_account if self.session else None
        return [self.vendor.features, account.features if account else None]

    @cached_property
    def plans(self) -> dict[str, str | None]:
        """The plan in each subscription's display name: today's plan, or one that the handler has set."""
        return (
            {one.subscription: one.plan for one in self.own_account.subscriptions} if self.own_account else {}
        )

    @property
    def products(self) -> dict[str, str]:
        """The product names of the account's subscriptions, by id."""
        own = self.own_account.subscriptions if self.own_account else []
        return {one.subscription: one.product for one in own}

    @cached_property
    def target_names(self) -> dict[str, str]:
        """The names of the account's targets, by id. A handler can set this to save the request."""
        with suppress(RequestRefused):
            return self.status.call(
                GET_PORTAL_MONTH, self.account, "current", timeout_s=_NAMES_TIMEOUT_S
            ).target_names
        return {}

    def name_target(self, target: str) -> str:
        return self.target_names.get(target, target)

    def name_subscription(self, subscription: str) -> str:
        names = name_subscriptions(self.plans, self.vendor.product, self.products)
        is_sole_id = names == {subscription: subscription}
        return self.locale.text("your_subscription") if is_sole_id else names.get(subscription, subscription)

    @property
    def is_signed_in(self) -> bool:
        return self.session is not None

    @property
    def form_token(self) -> str:
        return "" if self.session is None else self.session.form_token()

    def own_ids(self, *ids: str | int) -> tuple[str | int, ...]:
        """Returns the contact's account followed by `ids`, as path parameters for a `/portal` endpoint.
        Raises HTTPException for an id such as "..", which a proxy could resolve to a path outside the
        account."""
        if any({"", ".", ".."} & set(re.split(r"[/\\]", str(one))) for one in ids):
            raise HTTPException(404)
        return self.account, *ids

    def own(self, *parts: str | int) -> str:
        """Builds an API path below this account: `own("invoices", 7)` is /portal/accounts/ID/invoices/7."""
        return "/".join(["/portal/accounts", *(quote_path(str(part)) for part in self.own_ids(*parts))])

    def add_texts(self, *folders: str) -> None:
        """Adds the texts of these `folders` in `shared/pages/templates`. The portal's own texts win."""
        self.locale = self.renderer.read_locale(self.locale.language, *folders, *_FOLDERS)

    def template_values(self) -> dict[str, Any]:
        first = self.request.url.path.split("/")[1]
        here = {"": "overview", "months": "overview", "incidents": "overview", "evidence": "credits"}.get(
            first, first
        )
        is_used = {"tickets": self.uses("tickets"), "invoices": self.uses("invoices")}
        menu = [
            {"url": url, "icon": icon, "name": self.locale.text(f"menu_{name}"), "is_current": name == here}
            for name, url, icon in _MENU
            if name == here or is_used.get(name, True)
        ]
        contact = self.session and self.session.contact
        company = contact and ((self.own_account and self.own_account.name) or contact.account)
        return {"person": None, "contact": contact, "company": company, "vendor": self.vendor, "menu": menu}


def read_session(request: Request) -> Session | None:
    """Asks support for the session in the request's cookie. Returns None if nobody is signed in."""
    return check_session(SUPPORT, request.cookies.get(request.app.state.portal.cookie_name, ""))


async def read_customer(
    request: Request, session: Annotated[Session | None, Depends(read_session)]
) -> CustomerContext:
    """Builds the request context for a signed-in contact. Raises SignInNeeded and ForeignForm."""
    if session is None:
        raise SignInNeeded
    request.state.session = session  # for the pages of errors
    form = FormData()
    if request.method not in ("GET", "HEAD"):
        form = await request.form(max_files=0, max_fields=100)
        if not session.accepts(str(form.get("form", ""))):
            raise ForeignForm
    return await run_in_threadpool(CustomerContext, request, session, form)  # it may wait for support


CustomerRequest = Annotated[CustomerContext, Depends(read_customer)]
"""The first parameter of the handlers in `pages/`."""
