"""The Settings screen: the vendor's names, look and region, and the webhooks of the team's chat."""

from __future__ import annotations

from base64 import b64decode, b64encode
from functools import partial
from urllib.parse import urlsplit

from fastapi.responses import Response

from garant.choices import LANGUAGES, Role
from garant.client import RequestRefused
from garant.client.status import webhooks
from garant.client.support.profile import GET_BRAND, GET_PROFILE, MAX_LOGO_BYTES, UPDATE_PROFILE
from services.console.screens.customers.screen import LANGUAGE_CHOICES
from services.console.staff.request import StaffRequest
from services.console.staff.screen import Screen
from shared.alerts.kinds import ALERT_KINDS
from shared.profile.colours import read_colour
from shared.profile.features import Feature
from shared.user_input.countries import country_names

SCREEN = Screen("settings", position=9, shortcut="n")

_STARTS: dict[Feature, str] = {
    "uptime": "/terms/new",
    "tickets": "/tickets/new",
    "quotas": "/terms/new#section-quota",
    "claims": "/terms/new#section-credits",
    "plans": "/terms/new#plans",
    "invoicing": "/system/seller",
    "on_premises": "/customers/subscriptions/new?deployment=on-premises",
}
"""For each feature, the page on which a vendor starts to use it."""
_ALERTS_NEED: dict[str, Feature] = {"ticket": "tickets", "budget": "uptime", "outage": "uptime"}


def _list_alert_kinds(request: StaffRequest) -> tuple[str, ...]:
    return tuple(one for one in ALERT_KINDS if one not in _ALERTS_NEED or request.uses(_ALERTS_NEED[one]))


@SCREEN.get()
def show(request: StaffRequest) -> Response:
    def read_chats() -> list[tuple[str, webhooks.WebhookWithCallsResponse]]:
        """Returns the chat webhooks, each with the host of its URL. The rest of the URL is a secret."""
        return [
            (urlsplit(one.url).netloc, request.status.call(webhooks.GET_WEBHOOK, one.hook))
            for one in request.status.call(webhooks.LIST_WEBHOOKS)
            if one.format != "json"
        ]

    chats, read_profile = request.start(read_chats), partial(request.support.call, GET_PROFILE)
    # If the merge got a page without the form, saving would undo a colleague's change.
    profile = read_profile() if request.is_merging else request.unless_away(read_profile)
    countries, kinds = country_names(request.locale.language), _list_alert_kinds(request)
    values = {"countries": countries, "language_choices": sorted(LANGUAGE_CHOICES), "kinds": kinds}
    unused = {feature: url for feature, url in _STARTS.items() if not request.uses(feature)}
    return request.render(
        "settings.html", None, profile=profile, chats=chats(), most=MAX_LOGO_BYTES, unused=unused, **values
    )


@SCREEN.get("/logo")
def show_logo(request: StaffRequest) -> Response:
    png = b64decode(request.support.call(GET_BRAND).png)
    return Response(png, 200 if png else 404, media_type="image/png")


@SCREEN.post("", Role.ADMIN)
def save(request: StaffRequest) -> Response:
    form = request.form
    body = {
        **{name: form.line(name, 100, required=False) for name in ("company", "product")},
        "colour": form.read("colour", read_colour, required=False) or "",
        "language": form.choice("language", ("", *LANGUAGES)),
        "country": form.country("country", required=False) or "",
        "currency": form.currency("currency", required=False) or "",
    }
    if not (offered := [one for one in LANGUAGES if f"offer-{one}" in form.values]):
        form.refuse("languages", "languages_choose")
    body["languages"] = ",".join(offered) if len(offered) < len(LANGUAGES) else ""
    if request.uses("tickets"):  # otherwise the checkbox is not shown
        body["outage_severity"] = "" if "outage_severity" in form.values else "off"
    if (logo := request.read_file("logo_file")) or "remove_logo" in form.values:
        body["logo_file"] = b64encode(logo or b"").decode()
    if logo is not None and not 0 < len(logo) <= MAX_LOGO_BYTES:
        form.refuse("logo_file", "logo_refused")
    if not form.errors:
        with form.sending():
            try:
                request.console.profile.keep(request.support.call(UPDATE_PROFILE, body=body))
                return request.redirect("/settings", request.locale.text("settings_saved"))
            except RequestRefused as refusal:
                if not logo or refusal.status != 422 or refusal.fields:
                    raise
                form.refuse("logo_file", "logo_refused")  # support's own message is only in English
    return show(request)


@SCREEN.post("/chats", Role.ADMIN)
def add_chat(request: StaffRequest) -> Response:
    form = request.form
    url, alerts = form.line("url", webhooks.URL_MOST), [one for one in ALERT_KINDS if one in form.values]
    if {*alerts} >= {*_list_alert_kinds(request)}:
        alerts = [*ALERT_KINDS]  # the chat must not miss the first urgent ticket
    format = "teams" if webhooks.is_workflow_url(url) else "slack"
    if webhooks.lacks_signature(url):
        form.refuse("url", "chat_unsigned")
    body = {"url": url, "format": format, "alerts": alerts, "announcements": "announcements" in form.values}
    if not alerts and not body["announcements"]:
        form.refuse("", "chat_choose")
    if not form.errors:
        with form.sending():
            request.status.call(webhooks.ADD_WEBHOOK, body=body, key=form.key)
            return request.redirect("/settings", request.locale.text("chat_added"))
    return show(request)


@SCREEN.post("/chats/{hook}/test", Role.ADMIN)
def send_test(request: StaffRequest, hook: str) -> Response:
    request.status.call(webhooks.TEST_WEBHOOK, hook)
    return request.redirect("/settings", request.locale.text("chat_tested"))


@SCREEN.post("/chats/{hook}/remove", Role.ADMIN)
def remove_chat(request: StaffRequest, hook: str) -> Response:
    request.status.call(webhooks.REMOVE_WEBHOOK, hook)
    return request.redirect("/settings", request.locale.text("chat_removed"))
