"""The form that asks a new installation for the vendor's name, country, currency, time zone and language."""

from __future__ import annotations

from fastapi.responses import Response

from garant.choices import LANGUAGES
from garant.client.billing.overview import GET_OVERVIEW
from garant.client.billing.seller import GET_SELLER, PUT_ISSUER
from garant.client.support.profile import GET_PROFILE, UPDATE_PROFILE
from services.console.screens.customers.screen import LANGUAGE_CHOICES
from services.console.staff.request import RequestContext
from shared.calendar import list_zones
from shared.profile.region import list_country_zones, suggest_settings
from shared.user_input.countries import country_names


def prepare_form(request: RequestContext, known: dict[str, str]) -> tuple[dict[str, str], ...]:
    """Returns (field values, countries, zones, languages) for the form. Unless they are `known`, the currency
    and zone are suggested by the country, and the language is the person's."""
    country = (request.form.values or request.request.query_params).get("country", known["country"])
    values = suggest_settings(country) | {"language": request.locale.language}
    values |= {name: value for name, value in known.items() if value}
    values |= {"chosen": country, "issuer": request.unless_away(lambda: _read_issuer(request)) or ""}
    zones = {one: one for one in (*list_country_zones(country), *list_zones())}
    return values, country_names(request.locale.language), zones, dict(LANGUAGE_CHOICES)


def _read_issuer(request: RequestContext) -> str:
    """Returns who issues the invoices ("garant" or "other"), or "" if this form may not change the issuer.
    Once there are customers, only billing staff may change the issuer."""
    seller = request.billing.call(GET_SELLER)
    is_open = seller.can_switch and not request.billing.call(GET_OVERVIEW).subscriptions
    return ("garant" if seller.invoiced_here else "other") if is_open else ""


def save_answers(request: RequestContext) -> Response | None:
    """Saves the vendor's details and redirects to Today. Returns None if the form has errors."""
    form = request.form
    body = {
        "company": form.line("company", 100),
        "country": form.country("country"),
        "currency": form.currency("currency"),
        "zone": form.choice("zone", list_zones()),
        "language": form.choice("language", LANGUAGES),
    }
    issuer = form.values.get("issuer") and form.choice("issuer", ("garant", "other"))
    if not form.errors:
        with form.sending():
            if issuer and _read_issuer(request) not in ("", issuer):
                request.billing.call(PUT_ISSUER, body={"invoiced_here": issuer == "garant"})
            body["languages"] = request.support.call(GET_PROFILE).languages or body["language"]
            request.support.call(UPDATE_PROFILE, body=body)
            request.start(lambda: request.region)()  # makes billing copy the new settings now
            request.announce("system")
            return request.redirect("/today", request.locale.text("region_saved"))
    return None
