"""Builds the content of an invoice or credit note, with all the texts and amounts that the customer reads.
The content is stored when the document is issued, so later changes to addresses or translations never change
the document."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import date, timedelta
from decimal import Decimal
from fractions import Fraction
from functools import cache
from typing import Any, Literal

from msgspec import UNSET, Struct, UnsetType, json, structs

from garant.choices import LANGUAGES, Language
from garant.client.billing.customers import Customer, Party
from garant.client.billing.seller import Seller
from garant.client.support.profile import Brand
from garant.decoding import decoded_in_threads
from garant.money import Amount, format_amount, has_minor_unit, round_half_up
from garant.time import MINUTE
from services.billing.credits.balances import CreditBalance
from services.billing.customers.parties import check_taxable, iso_country, rates_for
from services.billing.customers.vat import TaxedLine, VatAmount, is_reverse_charged, sum_vat, total_with_vat
from services.billing.invoices.documents.qr_bill import Address, bare_postal_code, make_reference
from services.billing.invoices.draft import UNUSED, InvoiceDraft, InvoiceLine, draft_invoice, round_payable
from shared.calendar import month_of, next_month
from shared.locales.durations import format_started_minutes
from shared.locales.locale import Locale, read_translations
from shared.terms.credit_periods import credit_day, period_dates, period_length, split_credit_id
from shared.user_input.words import spellings

_DAY = timedelta(days=1)
_VERSION = 4


class DocumentParty(Struct, frozen=True):
    """The seller or the customer, as printed on an invoice or credit note."""

    address: Address
    vat_number: str = ""
    contact: tuple[str, ...] = ()
    """Email address, phone number and website."""


class DocumentLine(Struct, frozen=True):
    """A line of an invoice or credit note. `detail` is printed below `text`, and `amount` is in hundredths,
    without VAT."""

    text: str
    detail: str
    amount: int
    vat_percent: str | None
    is_credit: bool = False


@decoded_in_threads
class InvoiceDocument(Struct, frozen=True):
    """An invoice or credit note. Amounts are in hundredths. On a credit note, a positive amount is money that
    the customer gets. `of_invoice` is the voided invoice that a credit note cancels.

    `first_day` and `last_day` are the period of supply: normally the billing period. A document without one,
    such as a final invoice (`is_final`), uses the days that its lines refer to. `payment_account` is the
    seller's IBAN, if the seller has one.

    An issued document must never change, so it is always printed in the layout `version` of its issue:
    - In version 1, an English document has "VAT" after a Swiss VAT number, and the QR-bill has no maximum
      amount.
    - Before version 3, the XML has VAT numbers exactly as they were entered.
    - Before version 4, every seller gets the Swiss layout: the paper size, the envelope window, addresses
      without a state, and the format of the total and the VAT rates. An American seller gets British dates. A
      document without a billing period shows no period of supply.
    """

    kind: Literal["invoice", "credit-note"]
    number: str
    issued_on: date
    due_on: date
    language: Language
    currency: str
    account: str
    seller: DocumentParty
    customer: DocumentParty
    customer_reference: str
    lines: tuple[DocumentLine, ...]
    rounding: int
    total: int
    payment_account: str
    payment_reference: str
    first_day: date | None = None
    last_day: date | None = None
    of_invoice: str | None = None
    notes: tuple[str, ...] = ()
    is_final: bool = False
    version: int = 1
    has_minor_unit: bool = True
    is_reverse_charge: bool = False
    """Whether reverse charge applies: the seller charges no VAT on some lines, and the customer must pay that
    VAT to the tax office."""
    has_swiss_vat: bool = True
    legal_notice: str = ""
    brand_version: int = 0
    brand: Brand | None = None
    """The logo and colour that belong to `brand_version`. They are not stored with each document:
    `read_document` fills them in."""
    tax_number: str | UnsetType = UNSET
    payment_instructions: str | UnsetType = UNSET
    no_tax_reason: str | UnsetType = UNSET
    """The seller's reason for charging no tax. It is "" if the seller gives no reason, and unset if the
    seller does charge tax."""

    @property
    def vat(self) -> tuple[VatAmount, ...]:
        return sum_vat(self.lines)

    @property
    def net(self) -> int:
        """The total without tax and rounding."""
        return sum(line.amount for line in self.lines)

    @property
    def locale(self) -> Locale:
        """The locale in which the document is printed: its language, with the date and number formats of the
        seller's country."""
        is_american = self.version >= 4 and self.seller.address.country == "US"
        return invoice_locale(self.language, self.has_swiss_vat, is_american)


def encode_document(document: InvoiceDocument) -> str:
    return json.encode(document, enc_hook=int).decode()  # amounts are whole hundredths


def decode_document(text: str) -> InvoiceDocument:
    return json.decode(text, type=InvoiceDocument)


@cache
def invoice_locale(language: Language, has_swiss_vat: bool = True, is_american: bool = False) -> Locale:
    """Returns the locale for invoices in `language`, with the translated invoice texts. Some texts differ for
    a seller who is not under Swiss VAT."""
    texts = read_translations("services.billing.invoices.documents", "locales", language)
    texts = texts if has_swiss_vat else texts | texts["outside_switzerland"]
    return Locale(language, texts, has_swiss_vat, is_american)


def choose_language(customer: Customer, subscription_language: str) -> Language:
    """Returns the language of a customer's invoices: the customer's own language if it is set, or else the
    subscription's language. English is used if invoices are not translated into the subscription's
    language."""
    of_subscription: Language = next((one for one in LANGUAGES if one == subscription_language), "en")
    return customer.language or of_subscription


def write_invoice(
    draft: InvoiceDraft,
    number: str,
    issued_on: date,
    account: str,
    seller: Seller,
    customer: Customer,
    language: Language,
    credits: Mapping[str, Mapping[str, Any]],
    zone: str,
    replaces: str | None = None,
    subscription_name: str = "",
    starts_on: date = date.min,
) -> InvoiceDocument:
    """Builds the invoice document for a draft. `credits` is the result of `read_quoted_credits` for the
    credits on the draft, and `starts_on` is the subscription's first day. Raises ValueError if the seller has
    no bank account for the currency."""
    locale = invoice_locale(language, seller.has_swiss_vat, seller.country == "US")
    payment_account = seller.account_for(draft.currency)
    lines = describe_lines(draft, locale, credits, zone, subscription_name, account)
    is_reverse_charge = is_reverse_charged(
        iso_country(seller.country), iso_country(customer.country), customer.vat_number
    ) and (not seller.charges_no_tax or any(line.vat_percent == "0" for line in lines))
    no_tax_reason = seller.no_tax_reason if seller.charges_no_tax else UNSET
    term = draft.term_start, draft.term_end
    first_day, end = _find_settled_days(draft, zone, starts_on) if draft.is_final else term
    reference = payment_account and make_reference(payment_account, number, seller.reference_prefix)
    is_last = draft.is_last or draft.is_final
    carried_over = "note_may_lapse" if draft.may_lapse else "note_carried_over"
    left, held = ("note_left", "note_held_final") if is_last else (carried_over, "note_held")
    notes = [
        *([locale.text("note_final", day=locale.day(draft.term_end - _DAY))] if draft.is_final else ()),
        *([locale.text("note_replaces", number=replaces)] if replaces else ()),
        *_vat_notes(lines, locale, is_reverse_charge, no_tax_reason),
        *(
            locale.text(key, amount=money(locale, amount, draft.currency))
            for key, amount in (
                (left, draft.carried_over),
                ("note_forfeited", draft.forfeited),
                (held, draft.held - draft.held_forfeited),
                ("note_held_forfeited", draft.held_forfeited),
            )
            if amount
        ),
    ]
    return InvoiceDocument(
        kind="invoice",
        number=number,
        issued_on=issued_on,
        due_on=issued_on + timedelta(days=seller.payment_days),
        language=language,
        currency=draft.currency,
        account=account,
        seller=seller_party(seller),
        customer=DocumentParty(address_of(customer), customer.vat_number),
        customer_reference=customer.reference,
        lines=lines,
        rounding=sum(line.amount for line in draft.lines if line.kind == "rounding"),
        total=draft.total,
        payment_account=payment_account,
        payment_reference=reference,
        first_day=first_day,
        last_day=end - _DAY,
        notes=tuple(notes),
        is_final=draft.is_final,
        version=_VERSION,
        has_minor_unit=has_minor_unit(draft.currency),
        is_reverse_charge=is_reverse_charge,
        has_swiss_vat=seller.has_swiss_vat,
        legal_notice=seller.legal_notice,
        tax_number=seller.tax_number or UNSET,
        payment_instructions=seller.payment_instructions or UNSET,
        no_tax_reason=no_tax_reason,
    )


def _find_settled_days(draft: InvoiceDraft, zone: str, starts_on: date) -> tuple[date, date]:
    """Returns the period of supply for a draft that has no billing period, such as a final invoice.

    The period spans the dates that the draft's lines refer to, and its end is exclusive. It is cut off at the
    subscription's start and end, but is always at least one day long.
    """
    spans = []
    for line in draft.lines:
        if line.kind == "price-settlement" and line.period:
            spans.append((date.fromisoformat(line.period), draft.term_end))
        elif line.period and (day := credit_day(line.period, zone)):
            spans.append(period_dates(line.period) or (day, day + _DAY))
    starts, ends = zip(*spans or [(draft.term_end - _DAY, draft.term_end)], strict=True)
    first = max(min(*starts, draft.term_end - _DAY), starts_on)
    return first, max(min(max(ends), draft.term_end), first + _DAY)


def _vat_notes(
    lines: Sequence[DocumentLine], locale: Locale, is_reverse_charge: bool, no_tax_reason: str | UnsetType
) -> Iterator[str]:
    """Yields the printed notes that explain why some lines have no VAT, and whether the customer owes that
    VAT."""
    percents = {line.vat_percent for line in lines}
    if no_tax_reason is not UNSET:
        yield from [no_tax_reason] if no_tax_reason and None in percents else []
    elif percents == {None} and "note_unregistered" in locale.translations:
        yield locale.text("note_unregistered")
    if "0" in percents:
        yield locale.text("note_abroad" if percents == {"0"} else "note_partly_abroad")
    if is_reverse_charge and (untaxed := percents & {"0", None}):
        yield locale.text("note_reverse_charge" if untaxed == percents else "note_partly_reverse_charge")


def credit_what_is_left(invoice: InvoiceDocument) -> InvoiceDocument:
    """Builds the credit note that refunds a customer's unused credit after the subscription has ended.
    `invoice` deducts that credit, but is never issued. The note copies its lines with the signs reversed."""
    lines = tuple(structs.replace(line, amount=-line.amount) for line in invoice.lines)
    note = _credit_note(invoice, invoice.issued_on, "note_credit_left")
    return _with_lines(note, lines)


def cancel_invoice(invoice: InvoiceDocument, number: str, issued_on: date) -> InvoiceDocument:
    """Builds the credit note that cancels the whole of a voided invoice."""
    note = _credit_note(invoice, issued_on, "note_credit_voided")
    return structs.replace(note, number=number, of_invoice=invoice.number)


def take_off_refund(
    note: InvoiceDocument, term_start: date, amount: int, taxed_like: TaxedLine | None = None
) -> InvoiceDocument:
    """Returns the credit note `note` with an extra line that subtracts an earlier refund of `amount`.

    The refund was for a price reduction in the billing period that begins on `term_start`. The new line has
    the VAT rate of `taxed_like`, or by default the rate of the credit note's first line.
    """
    locale = note.locale
    detail = locale.text("line_price_detail", day=locale.day(term_start))
    refund = DocumentLine(
        locale.text("line_refunded"), detail, -amount, (taxed_like or note.lines[0]).vat_percent
    )
    return _with_lines(note, (*note.lines, refund))


def _with_lines(note: InvoiceDocument, lines: tuple[DocumentLine, ...]) -> InvoiceDocument:
    exact = total_with_vat(lines)
    total = round_payable(exact, note.currency)
    return structs.replace(note, lines=lines, rounding=total - exact, total=total)


def _credit_note(invoice: InvoiceDocument, issued_on: date, text: str) -> InvoiceDocument:
    locale = invoice.locale
    return structs.replace(
        invoice,
        kind="credit-note",
        issued_on=issued_on,
        due_on=issued_on,
        payment_account="",
        payment_reference="",
        payment_instructions=UNSET,
        notes=(
            locale.text(text),
            *_vat_notes(invoice.lines, locale, invoice.is_reverse_charge, invoice.no_tax_reason),
        ),
        is_final=False,
        version=_VERSION,
    )


def seller_party(seller: Seller) -> DocumentParty:
    contact = tuple(text for text in (seller.email, seller.phone, seller.website) if text)
    return DocumentParty(address_of(seller), seller.vat_number, contact)


def address_of(party: Party) -> Address:
    postal_code = bare_postal_code(party.postal_code, party.country)
    place = postal_code, party.town, iso_country(party.country), party.state
    return Address(party.name, party.street, party.building_number, *place)


def is_customer_number(account: str, name: str) -> bool:
    """Whether an account's id is worth printing beside the customer's name: "K-1042" is, while "barton" and
    "studio-54-llc" only repeat a name."""
    spelled = (re.sub(r"\W", "", one) for one in spellings(name))
    return not any(all(part in one for part in re.split("[-_.]", account.lower())) for one in spelled)


def money(locale: Locale, amount: int, currency: str) -> str:
    """Formats an amount in hundredths with its currency, for example as "CHF 1’234.50"."""
    return locale.money(format_amount(amount), currency)


def describe_lines(
    draft: InvoiceDraft,
    locale: Locale,
    credits: Mapping[str, Mapping[str, Any]],
    zone: str,
    name: str = "",
    account: str = "",
) -> tuple[DocumentLine, ...]:
    """Converts the draft's lines into the translated lines that the customer reads.

    The fee's line shows the subscription's `name`, with the subscription's id below it, so that the invoices
    of two subscriptions can be told apart. The id is left out if it equals the name or the `account`.
    """
    name = name or draft.subscription
    reference = "" if draft.subscription in (name, account) else f" · {draft.subscription}"
    lines = []
    fees = [line for line in draft.lines if line.kind == "fee"]
    starts = [date.fromisoformat(line.period) if line.period else draft.term_start for line in fees]
    for line, first, end in zip(fees, starts, [*starts[1:], draft.term_end], strict=False):
        text = locale.text("line_fee", subscription=name)
        lines.append(_line(line, text, f"{locale.day(first)} – {locale.day(end - _DAY)}{reference}"))
    changes = {(one.predecessor, one.term_start.isoformat()): one for one in draft.price_changes}
    for line in draft.lines:
        if line.cause == UNUSED and (change := changes.get((line.predecessor, line.period or ""))):
            is_plain = change.first_day == change.unused_from and line.amount < 0
            days = f"{locale.day(change.first_day)} – {locale.day(change.end - _DAY)}"
            text = locale.text("line_unused" if is_plain else "line_unused_and_price")
            if line.amount != change.amount:
                days += ", " + locale.text("part", amount=money(locale, abs(change.amount), draft.currency))
            lines.append(_line(line, text, f"{days} · {line.predecessor or draft.subscription}"))
        elif line.kind == "price-settlement" and line.period:
            text = locale.text("line_price_rise" if line.amount > 0 else "line_price_fall")
            day = locale.day(date.fromisoformat(line.period))
            lines.append(_line(line, text, locale.text("line_price_detail", day=day)))
        elif line.credit is not None:
            text, detail = describe_credit(line, credits.get(line.credit, {}), locale, draft.currency, zone)
            lines.append(_line(line, text, detail))
    return tuple(lines)


def _line(line: InvoiceLine, text: str, detail: str) -> DocumentLine:
    return DocumentLine(text, detail, int(line.amount), line.vat_percent, line.kind == "deduction")


def describe_credit(
    line: InvoiceLine, credit: Mapping[str, Any], locale: Locale, currency: str, zone: str
) -> tuple[str, str]:
    """Returns two texts for a credit's line on an invoice: what the credit is for, and how it was calculated.
    An example is ("Outage of 10 November", "30 h: 2 days' price")."""
    period = line.period or ""
    day = credit_day(period, zone)
    if line.cause == "response":
        text = locale.text("line_response", ticket=split_credit_id(line.credit or "")[2])
    elif line.cause == "goodwill":
        text = locale.text("line_goodwill") + (f", {locale.day(day)}" if day else "")
    elif day is None:
        text = line.credit or ""
    elif line.cause == "outage":
        text = locale.text("line_outage", day=locale.day(day))
    else:
        length = period_length(period)
        text = locale.text(f"line_uptime_{length}", period=locale.calendar_period(day, length))
    if line.kind == "taken-back":
        return text, locale.text("taken_back")
    calculation = credit.get("calculation", {})
    details = list[str]()
    if line.cause == "outage" and "down_ms" in calculation:
        details.append(format_started_minutes(calculation["down_ms"]))
    elif "after" in calculation and calculation["after"]["missed"] > 1:
        details.append(locale.text("late_responses", n=calculation["after"]["missed"]))
    elif (percent := calculation.get("uptime_percent")) and Decimal(percent) < Decimal(
        calculation["target_percent"]
    ):
        details.append(_describe_uptime(calculation, locale))
    if "cap" in calculation:
        details.append(_describe_cap(calculation["cap"], currency, locale))
    elif rate := _describe_rate(calculation, period, currency, locale):
        details.append(rate)
    detail = locale.text("colon").join(details)
    if as_of := credit.get("as_of", calculation.get("as_of")):
        detail = locale.text("figures_as_of", detail=detail, day=locale.day(as_of))
    total = credit.get("total")
    if total is not None and total != format_amount(-line.amount):
        part = locale.text("part", amount=locale.money(total, currency))
        detail = f"{detail}, {part}" if detail else part
    return text, detail


def _describe_uptime(calculation: Mapping[str, Any], locale: Locale) -> str:
    """Returns the text that compares the uptime with its target. Long outages lower the uptime, but have
    credits of their own. The text then says so, and adds the uptime without them if that chose a tier."""
    uptime, target = (locale.decimal(calculation[name]) for name in ("uptime_percent", "target_percent"))
    missed = locale.text("uptime_missed", uptime=uptime, target=target)
    if not calculation.get("in_longer_cuts_ms"):
        return missed
    if of_tier := calculation.get("uptime_without_longer_cuts_percent"):
        return locale.text("uptime_of_tier", missed=missed, uptime=locale.decimal(of_tier))
    return locale.text("outages_apart", missed=missed)


def _describe_cap(cap: Mapping[str, str], currency: str, locale: Locale) -> str:
    """Returns the text that explains a capped credit: the cap, and how much of it other credits have used.
    The amount before the cap is not mentioned, because it can change without a new revision."""
    span = cap["per"]
    if span == "period":
        days = (date.fromisoformat(cap["until"]) - date.fromisoformat(cap["from"])).days
        span = "month" if days <= 31 else "quarter" if days <= 92 else "year"
    text = locale.text(f"capped_{span}", limit=locale.money(cap["limit"], currency))
    used = locale.money(cap["used"], currency)
    return locale.text("cap_used", capped=text, used=used) if Decimal(cap["used"]) else text


def _describe_rate(calculation: Mapping[str, Any], period: str, currency: str, locale: Locale) -> str:
    """Returns the text that explains a credit as a share of the fee, such as a percentage or a number of
    days. Returns "" if the credit is simply the fee for the downtime."""
    rule, times = calculation.get("rule"), calculation.get("times", "1")
    if rule == "started-day":
        return locale.count("daily_prices", len(calculation["days"]))
    if "hours_of_fee" in calculation:
        days = len(calculation["days"]) * int(times)
        key = "hours_per_day" if days > 1 else "hours_of_fee"
        return locale.text(key, n=calculation["hours_of_fee"], days=days)
    if "percent_of_fee" in calculation:
        key = f"percent_of_{'mean' if 'mean_of_months' in calculation else period_length(period)}"
        key += "_named" if "fee" in calculation else ""
        fee = money(locale, round_half_up(Fraction(calculation.get("fee", 0)) * 100), currency)
        share = locale.text(key, n=locale.decimal(calculation["percent_of_fee"]), fee=fee)
        share = share if times == "1" else f"{times} × {share}"
        return locale.text("by_twelfth", share=share) if calculation.get("fee_basis") == "twelfth" else share
    return (
        locale.text("times_downtime", n=locale.decimal(calculation["times"]))
        if "times" in calculation
        else ""
    )


def sample_invoice(seller: Seller, language: Language, currency: str, today: date) -> InvoiceDocument:
    """Builds a sample invoice with a fee and two credits, so that staff can see how the seller's settings
    look in print."""
    first = month_of(today)
    outage, month = f"{first - 20 * _DAY}T08:00:00.000Z", f"{first - _DAY:%Y-%m}"
    balances = [
        CreditBalance("A-1", "S-1", cause, cause, period, currency, Amount(granted), (1,), Amount(granted))
        for cause, period, granted in (("outage", outage, 8_000), ("uptime", month, 4_000))
    ]
    draft = draft_invoice(
        "S-1",
        (first, next_month(first)),
        Amount(124_000),
        currency,
        balances,
        (),
        round_to_5_cents=currency == "CHF" and seller.has_swiss_vat,
        vat_rates=rates_for(seller, None),
    )
    calculation = {"rule": "started-day", "down_ms": 30 * 60 * MINUTE, "days": [0, 0]}
    missed = {"rule": "started-day", "uptime_percent": "99.213", "target_percent": "99.5", "days": [0]}
    credits: dict[str, dict[str, Any]] = {
        "outage": {"calculation": calculation},
        "uptime": {"calculation": missed},
    }
    customer = Customer(
        name="Muster & Söhne AG", street="Rue de l’Exemple", building_number="12a", postal_code="1204",
        town="Genève", country="CH", vat_number="CHE-116.281.710", reference="PO-4711",
    )  # fmt: skip
    if not seller.has_swiss_vat:
        customer = Customer(
            name="Acme", **seller.model_dump(include={"postal_code", "town", "state", "country"})
        )
        check_taxable(seller, customer)
    number = f"{seller.invoice_prefix}{today.year}-000001"
    return write_invoice(draft, number, today, "A-1", seller, customer, language, credits, "UTC")
