"""Plans the changes that an import makes to an account's billing details and language."""

from __future__ import annotations

import json

from pydantic import ValidationError

from garant.client.billing.customers import Customer
from services.billing.customers.parties import iso_country
from services.billing.imports.row_plan import RowPlan, warn
from services.billing.invoices.documents.printable import PRINTED_AS, find_transliterated
from shared.imports.customers.findings import finding
from shared.imports.customers.report import Change
from shared.locales.mistakes import summarize_mistake, word_in_english
from shared.user_input.countries import check_real_country, list_missing_parts
from shared.user_input.postal_codes import fits_country, infer_country


def check_country(plan: RowPlan) -> None:
    if country := plan.row.customer.get("country"):
        try:
            check_real_country(iso_country(country))
        except ValueError as error:
            plan.result.problems.append(finding("invalid", "country", reason=error))


def plan_customer(plans: list[RowPlan], stored: dict[str, str], home: str) -> Customer | None:
    """Merges the billing details in an account's rows into the `stored` details. Returns the merged details,
    or None if they are unchanged, invalid or without a name. `home` is the vendor's country."""
    cells = [(name, value) for plan in plans for name, value in plan.row.customer.items() if value]
    # A row that leaves a value alone repeats it, which must not override another row's change.
    given = dict(cells) | {name: value for name, value in cells if value != stored.get(name)}
    with_address = [plan for plan in plans if any(plan.row.customer.values())]
    assumed = {} if stored or "country" in given or home in ("", "CH") else {"country": home}
    if "postal_code" in given and (found := _check_postal_code(with_address[0], given, assumed | stored)):
        given, assumed, row = given | found, {}, with_address[0].row
        with_address[0].row = row.model_copy(update={"customer": row.customer | found})
    left_out = _leave_out_invalid(plans, assumed | stored | given)
    details = assumed | stored | {name: value for name, value in given.items() if name not in left_out}
    if "name" not in details:
        for plan in with_address:
            columns = ", ".join(name for name, value in plan.row.customer.items() if value)
            plan.result.warnings.append(finding("incomplete_address", columns=columns, missing="name"))
        _plan_language(plans, {})
        return None
    with_language = _plan_language(plans, details)
    if not given and not with_language:
        _name_kept_values(plans, stored, given)
        return None
    try:
        customer = Customer.model_validate(details)
    except ValidationError as error:
        reasons = list_reasons(error)
        problems = [finding("invalid", name, reason=one["why"], **one) for name, one in reasons.items()]
        for plan in with_address + with_language:
            plan.result.problems = list(problems)
        return None
    _name_kept_values(plans, stored, given)
    before = {"country": "CH"} | stored if stored else {}
    for plan in with_address:
        for name in filter(plan.row.customer.get, plan.row.customer):
            if name not in left_out and (after := getattr(customer, name)) != before.get(name, ""):
                plan.result.changes.append(Change(name, before.get(name, ""), after))
        changed = {
            one.column: getattr(customer, one.column) for one in plan.result.changes if one.column in given
        }
        for name, printed in find_transliterated(changed).items():
            warn(plan, name, "printed_as", PRINTED_AS, printed=printed)
    if missing := list_missing_parts(details, home):
        warn(plans[0], missing[0], "address_needed", "invoices wait for a complete address")
    has_place = not list_missing_parts(details)
    if has_place and assumed:
        warn(plans[0], "country", "own_country_assumed", "it is taken to be {country}", country=home)
    elif has_place and list_missing_parts(stored) and "country" not in details:
        with_address[0].result.warnings.append(finding("country_assumed"))
    return None if customer.model_dump(exclude_defaults=True) == stored else customer


def _check_postal_code(plan: RowPlan, given: dict[str, str], before: dict[str, str]) -> dict[str, str]:
    """Warns if the postal code does not fit the country, and returns any corrected fields. A correction
    either infers the country from the code, or restores a leading zero that a spreadsheet dropped."""
    code, country = given["postal_code"], given.get("country") or before.get("country", "CH")
    if fits_country(code, country):
        return {}
    if "country" not in given and (shown := infer_country(code)):
        warn(
            plan, "country", "country_inferred", "{code} shows that it is {country}", code=code, country=shown
        )
        return {"country": shown}
    # Without a country or a state, 1010 may be in Vienna and not in Saxony.
    if given.keys() & {"country", "state"} and fits_country(f"0{code}", country):
        warn(plan, "postal_code", "zero_added", "{code} is read as 0{code}", code=code)
        return {"postal_code": f"0{code}", "country": country}
    message = "{code} is not a postal code in {country}; correct it, or give the row's country"
    warn(plan, "postal_code", "postal_code_unfit", message, code=code, country=country)
    return {}


def _leave_out_invalid(plans: list[RowPlan], details: dict[str, str]) -> set[str]:
    """Warns about the invalid fields of an incomplete address, and returns their names. No invoice goes to an
    incomplete address, so these fields need not block the subscription's import."""
    try:
        if "name" in details and list_missing_parts(details):
            Customer.model_validate(details)
    except ValidationError as error:
        reasons = list_reasons(error)
        for plan in plans:
            for name in filter(plan.row.customer.get, reasons):
                warn(plan, name, "left_out", "it is not stored: {why}", **reasons[name])
        return set(reasons)
    return set()


def list_reasons(error: ValidationError) -> dict[str, dict[str, str]]:
    """Returns the values for a finding about each invalid field: `why` is an English sentence, and `mistake`
    is the JSON from which the console translates that sentence."""
    return {
        str(one["loc"][0]): {"why": word_in_english(one), "mistake": json.dumps(summarize_mistake(one))}
        for one in error.errors()
    }


def _name_kept_values(plans: list[RowPlan], stored: dict[str, str], given: dict[str, str]) -> None:
    result = plans[0].result
    for name in plans[0].row.customer:
        if name in stored and name not in given:
            result.warnings.append(finding("value_kept", name, account=result.account))


def _plan_language(plans: list[RowPlan], details: dict[str, str]) -> list[RowPlan]:
    """Sets the customer's language in `details` if the rows agree, and returns the rows that change it. The
    language stored with a subscription cannot be edited, but the customer's language takes precedence."""
    wanted = {plan.row.language for plan in plans if plan.row.language}
    of_account, changed = details.get("language"), []
    for plan in plans:
        language, current = plan.row.language, of_account or plan.subscription.started.language
        if language is None or language == current:
            continue
        if details and len(wanted) == 1:
            details["language"] = language
            plan.result.changes.append(Change("language", current, language))
            changed.append(plan)
        else:
            values = {
                "subscription": plan.subscription.id,
                "account": plan.result.account,
                "current": current,
            }
            plan.result.warnings.append(finding("language_kept", "language", **values))
    return changed
