"""`garant seller`: the name, address and bank accounts that are on your invoices."""

from __future__ import annotations

from pathlib import Path
from typing import Any, cast

import click

from cli.terminal.options import author_option, json_option, read_option
from cli.terminal.output import (
    format_time,
    is_interactive,
    note_encoding,
    print_fields,
    print_json,
    print_table,
)
from garant.client import BILLING, SUPPORT
from garant.client.billing.customers import SWISS
from garant.client.billing.seller import (
    ALWAYS,
    GET_SELLER,
    LIST_IBAN_CHANGES,
    PREVIEW_SELLER,
    PUT_ISSUER,
    PUT_SELLER,
    SWISS_RATES,
    Seller,
    SellerResponse,
)
from shared.profile.reader import KnownProfile

app = click.Group(help="Set and see who sends the invoices.")


@app.command("set")
@click.argument("file", type=click.Path(path_type=Path), required=False)
@click.option("--name", help="Your company.")
@click.option("--street")
@click.option("--number", "building_number", help="The building's number.")
@click.option("--postal-code")
@click.option("--town")
@click.option("--state", help="Or province.")
@click.option("--country", help="Its name or code; at first the one in Settings.")
@click.option("--vat-number", help="Your VAT number; '' if you are not registered for VAT.")
@click.option("--tax-number", help="A number other than a VAT number, such as a Steuernummer or an EIN.")
@click.option("--no-tax/--tax", "charges_no_tax", default=None, help="Whether you charge no tax to anybody.")
@click.option("--no-tax-reason", help="What invoices say with --no-tax, such as the law that exempts you.")
@click.option(
    "--payment-instructions", help="How to pay, beside an IBAN or in its place; may have several lines."
)
@click.option(
    "--iban",
    "ibans",
    multiple=True,
    metavar="[CURRENCY=]IBAN",
    help="Where customers pay in a currency, by default yours; may be repeated. EUR= removes that one.",
)
@click.option(
    "--vat-rate",
    "rates",
    multiple=True,
    metavar="[DATE=]PERCENT",
    help="Your VAT rate from a date on; may be repeated. DATE= removes that one.",
)
@click.option("--payment-days", type=int, help="Days until an invoice is due; 30 at first.")
@click.option("--invoice-prefix", help="What invoice numbers begin with, before the year.")
@click.option("--reference-prefix", help="Digits that your bank wants at the beginning of QR references.")
@click.option("--email")
@click.option("--phone")
@click.option("--website")
@click.option("--legal-notice", help="Printed below each invoice, such as your register entry.")
@click.option("--dry-run", is_flag=True, help="Only check it, and count the invoices and emails that follow.")
@author_option
def set_seller(file: Path | None, ibans: tuple[str, ...], dry_run: bool, author: str, **options: Any) -> None:
    """Set the seller from a YAML file, or by options.

    FILE replaces the seller; options change only what they name. Invoices that waited for a seller are then
    issued and emailed. Invoices that were already issued do not change.
    """
    rates = options.pop("rates", ())
    given = {name: value for name, value in options.items() if value is not None}
    if file is None and not given and not ibans and not rates:
        raise click.UsageError("Give a FILE, or options such as --name and --iban.")
    profile = KnownProfile(SUPPORT.call).read()
    before = {"country": profile.country or "CH"} | (_read_file(file) if file else _read_stored())
    seller: dict[str, Any] = before | given
    if "country" in given:
        seller["country"] = _read_country(given["country"])
    if not file and seller["country"] not in (SWISS if before["country"] in SWISS else [before["country"]]):
        seller.pop("vat_rates", None)
    if rates:
        known = seller.get("vat_rates", SWISS_RATES)
        own = [one for one in known if seller["country"] in SWISS or one not in SWISS_RATES]
        seller["vat_rates"] = _merge_rates(own, rates)
    seller["accounts"] = _merge_accounts(seller.get("accounts", {}), ibans, profile.currency or "CHF")
    # Garant issues no invoice without payment details, so it needs the VAT number only once it has them.
    could_pay, can_pay = (one.get("accounts") or one.get("payment_instructions") for one in (before, seller))
    is_tax_settled = any(map(seller.get, ("vat_number", "tax_number", "charges_no_tax")))
    if is_tax_settled or not (can_pay or BILLING.call(GET_SELLER).invoiced_here):
        seller.setdefault("vat_number", "")
    if missing := [name for name in ("name", "postal_code", "town", "vat_number") if name not in seller]:
        hint = " Without VAT, give --no-tax, or --vat-number ''." if "vat_number" in missing else ""
        raise click.UsageError(
            f"Also give {', '.join('--' + one.replace('_', '-') for one in missing)}.{hint}"
        )
    follows = BILLING.call(PREVIEW_SELLER, body=seller)
    if count := follows.invoices_at_old_rate:
        click.echo(
            "warning: the VAT rate changes within billing periods that are already invoiced. Invoices that "
            f"stay as they are: {count}. No later invoice settles the difference.",
            err=True,
        )
    if can_pay and not (could_pay or is_tax_settled or "vat_number" in given):
        click.echo("warning: without --vat-number, your invoices have no VAT.", err=True)
        if is_interactive() and not dry_run:
            click.confirm("Save the seller anyway?", abort=True, err=True)
    if not dry_run:
        BILLING._replace(author=author).call(PUT_SELLER, body=seller)
    click.echo("Dry run: nothing is stored." if dry_run else f"seller: {seller['name']}")
    print_fields(
        {
            "invoices to issue": follows.invoices,
            "credit notes to issue": follows.credit_notes,
            "emails to send": follows.emails,
            "still blocked": follows.blocked,
        }
    )
    if follows.problem:
        click.echo(f"Invoices will wait: {follows.problem}.", err=True)


@app.command("issuer")
@click.argument("who", type=click.Choice(["garant", "other"]), required=False)
@author_option
@json_option
def choose_issuer(who: str | None, author: str, as_json: bool) -> None:
    """Show or choose who issues the invoices.

    After a switch back to Garant, it invoices the billing periods that begin after today.
    """
    if who:
        BILLING._replace(author=author).call(PUT_ISSUER, body={"invoiced_here": who == "garant"})
    found = BILLING.call(GET_SELLER)
    if as_json:
        print_json({"invoiced_here": found.invoiced_here, "can_switch": found.can_switch})
        return
    fixed = "" if found.can_switch else " (GARANT_BILLING_INVOICED_BY)"
    click.echo(f"{'Garant' if found.invoiced_here else 'Another system'} issues the invoices{fixed}.")


@app.command("show")
@json_option
def show_seller(as_json: bool) -> None:
    """Show the seller's details, and where they are stored."""
    if as_json:
        print_json(BILLING.call(GET_SELLER))
    else:
        found = fetch_seller()
        seller = cast(Seller, found.seller)
        fields = {
            name: value
            for name, value in dict(seller).items()
            if value != "" and name not in ("accounts", "vat_rates")
        }
        accounts = {f"iban {currency}": number for currency, number in seller.accounts.items()}
        rates = ", ".join(f"{one.percent} % from {one.since}" for one in seller.vat_rates)
        rates = rates.replace(f" from {ALWAYS}", "")
        origin = {"source": found.source, "changed_at": found.changed_at, "author": found.author}
        print_fields(fields | accounts | {"vat_rates": rates if seller.charges_vat else None} | origin)


@app.command("history")
@json_option
def list_iban_changes(as_json: bool) -> None:
    """List the changes of your IBANs and payment instructions."""
    print_table(
        BILLING.call(LIST_IBAN_CHANGES),
        as_json,
        at=lambda one: format_time(one.at),
        by=lambda one: one.author or ("the settings file" if one.source == "file" else "a program"),
        currency=lambda one: one.currency or "all",
        old=lambda one: one.old,
        new=lambda one: one.new,
    )


def fetch_seller() -> SellerResponse:
    """Fetches the seller from billing. Raises ClickException if billing has no usable seller."""
    found = BILLING.call(GET_SELLER)
    if found.seller is None:
        raise click.ClickException(found.problem or "there is no seller yet; see `garant seller set --help`")
    return found


def _read_file(file: Path) -> dict[str, Any]:
    from services.billing.customers.parties import read_seller

    seller = read_seller(file)
    note_encoding(file)
    return seller.model_dump(mode="json", exclude_unset=True)


def _read_stored() -> dict[str, Any]:
    return dict(BILLING.call(GET_SELLER).seller or {})


def _read_country(text: str) -> str:
    from shared.user_input.countries import read_country

    return read_option("--country", read_country, text)


def _merge_accounts(accounts: dict[str, str], ibans: tuple[str, ...], default: str) -> dict[str, str]:
    given: dict[str, str] = {}
    for text in ibans:
        typed, _, number = text.rpartition("=")
        currency = typed.strip().upper() or default
        if currency in given:
            raise click.BadParameter(f"there are two for {currency}; write EUR=IBAN", param_hint="--iban")
        given[currency] = number.strip()
    return {currency: number for currency, number in (accounts | given).items() if number}


def _merge_rates(known: list[dict[str, str]], typed: tuple[str, ...]) -> list[dict[str, str]]:
    from shared.user_input.dates import read_date
    from shared.user_input.numbers import read_percent

    rates = {one["since"]: one["percent"] for one in known}
    try:
        given = {
            str(read_date(day) if day else ALWAYS): percent and f"{read_percent(percent).normalize():f}"
            for day, _, percent in (text.rpartition("=") for text in typed)
        }
        if len(given) < len(typed) or (given.get(str(ALWAYS)) and rates.keys() - given.keys()):
            raise ValueError("give each rate a date of its own, like 2027-01-01=19")
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint="--vat-rate") from None
    return [{"since": day, "percent": percent} for day, percent in (rates | given).items() if percent]
