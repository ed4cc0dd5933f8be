"""The form that gives or withdraws a goodwill credit. Query parameters prefill its fields."""

from __future__ import annotations

from contextlib import suppress
from hashlib import sha256
from typing import Any

from fastapi.responses import Response

from garant.choices import Role
from garant.client.billing.credits import GIVE_GOODWILL, WITHDRAW_GOODWILL
from garant.time import format_instant, parse_instant
from services.console.rendering import read_locale
from services.console.screens.credits.screen import SCREEN, read_reason
from services.console.staff.request import RequestContext, StaffRequest
from shared.pages.credits.explanation import address_of
from shared.pages.forms import local_moment


@SCREEN.get("/goodwill")
def show(request: StaffRequest) -> Response:
    asked = dict(request.request.query_params)
    with suppress(ValueError):
        asked["at"] = local_moment(parse_instant(asked.get("at", "")), request.zone)
    for name in ("subscriptions", "target"):
        asked[f"{name}_picked"] = asked.pop(name, "").replace(",", " ")
    request.form.values = {name: value for name, value in asked.items() if name != "key"}
    return _render(request, preview=None)


@SCREEN.post("/goodwill", Role.BILLING)
def decide(request: StaffRequest) -> Response:
    """Previews the goodwill or its withdrawal, and applies it once the person confirms that exact preview."""
    form, credit, preview, digest = request.form, request.form.values.get("credit"), None, ""
    body = {"credit": credit, "all": "all" in form.values} if credit else _read_gift(request)
    body |= {"reason": read_reason(form, "reason"), "author": request.person.id}
    route = WITHDRAW_GOODWILL if credit else GIVE_GOODWILL
    if not form.errors:
        with form.sending():
            preview = request.billing.call(route, body=body | {"dry_run": True})
            digest = sha256(repr([body, *map(dict, preview.credits)]).encode()).hexdigest()
            if preview.is_repeat or form.values.get("confirmed") == digest:
                request.billing.call(route, body=body)
                request.announce("credits")
                if request.back:
                    return request.redirect(request.back, request.locale.text("goodwill_given"))
                credit = credit or preview.credits[0].credit
                together = f"/credits?status=&q=goodwill/{credit.rpartition('/')[2]}"
                return request.redirect(together if preview.credits[1:] else address_of(credit))
    return _render(request, preview=preview, digest=digest)


def _read_gift(request: RequestContext) -> dict[str, Any]:
    form = request.form
    ids = request.pickers["subscriptions"].read("subscriptions")
    target = request.pickers["targets"].read_one("target", required=False, unknown="accept")
    if bool(ids) == bool(target) and not form.errors:
        form.refuse("subscriptions", "goodwill_either")
    at = form.moment("at", request.zone, required=False)
    if form.values.get("amount", "").rstrip().endswith("%"):
        form.values = {**form.values, "unit": "percent"}
    is_share = form.values.get("unit") == "percent"
    size = {"percent": f"{form.percent('amount') or 0:f}"} if is_share else {"amount": form.amount("amount")}
    return {
        "goodwill": form.key,
        "subscriptions": ids,
        "target": target,
        "at": at and format_instant(at),
        **size,
    }


def _render(request: RequestContext, **values: Any) -> Response:
    request.locale = read_locale(request.locale.language, "credits", "goodwill")
    return request.render("goodwill/form.html", **values)
