"""Our copy of a subscription at Stripe, and what its customer pays for each item on each date.

As at Stripe, times are Unix seconds, and amounts are in the currency's smallest unit. This module reads no
clock and no database.
"""

from __future__ import annotations

from datetime import UTC, date, datetime
from decimal import Decimal
from fractions import Fraction
from typing import Literal

from msgspec import Struct

from garant.decoding import decoded_in_threads
from garant.money import round_half_up
from garant.time import LAST_YEAR, SECOND
from shared.calendar import local_date, term_of

Unpriced = Literal["usage", "interval", "tax", "discount", "unreadable"]
"""Why an item has no fixed net price."""

NEVER = int(datetime(LAST_YEAR, 1, 1, tzinfo=UTC).timestamp())
"""A time that stands for "never" (Unix seconds). Garant's events cannot hold much later dates."""
_SAME_REQUEST_S = 60
"""Stripe may date a discount slightly after the billing period that it came with. This is the tolerance."""


class Item(Struct, frozen=True, omit_defaults=True):
    """An item of a Stripe subscription. `amount` is the price of all seats for one billing period of
    `months`, before discounts. It includes tax at the rate `tax_percent`."""

    id: str
    product: str
    months: int = 0
    amount: int = 0
    tax_percent: Decimal = Decimal(0)
    unpriced: Unpriced | None = None


class Version(Struct, frozen=True, omit_defaults=True):
    """The state of a Stripe subscription between two changes. Billing periods are counted from `anchor`.

    `is_free` means that Stripe issues no invoices. `is_waived` means that the customer need not pay new
    invoices, until `resumes_at`. A trial counts as free, but Garant keeps its price, because Stripe also uses
    trials to move a paying customer's billing date.
    """

    items: tuple[Item, ...]
    anchor: int
    metadata: dict[str, str] = {}
    is_free: bool = False
    is_waived: bool = False
    resumes_at: int | None = None
    is_trial: bool = False

    @property
    def is_unreadable(self) -> bool:
        return any(one.unpriced == "unreadable" for one in self.items)


class Discount(Struct, frozen=True, omit_defaults=True):
    """A coupon that applies to invoices from `start` until `end` (exclusive). Its `owner` is "customer",
    "subscription" or an item's id. If `percent` and `amount` are both None, the coupon could not be read."""

    owner: str
    start: int
    end: int | None = None
    percent: Decimal | None = None
    amount: int | None = None
    products: tuple[str, ...] = ()
    is_once: bool = False


class Invoiced(Struct, frozen=True):
    """A billing period that Stripe has invoiced. `discounts` has the discount ids on its first invoice."""

    end: int
    months: int
    discounts: frozenset[str]


@decoded_in_threads
class History(Struct, frozen=True, omit_defaults=True):
    """Our copy of a Stripe subscription over time. Anything before `first_read_at` is only assumed.

    `versions` and `invoiced` are keyed by start time, and `versions` is sorted. `discounts` is keyed by id,
    in the order in which they apply. `customer` holds the billing details. `is_missing` means that Stripe no
    longer has the subscription.
    """

    id: str
    account: str
    currency: str
    first_read_at: int
    versions: dict[int, Version]
    discounts: dict[str, Discount] = {}
    ends_at: int | None = None
    customer: dict[str, str] = {}
    has_ended: bool = False
    is_missing: bool = False
    invoiced: dict[int, Invoiced] = {}

    @property
    def latest(self) -> Version:
        return self.versions[max(self.versions)]

    def version_at(self, at: int) -> Version:
        return self.versions[max((one for one in self.versions if one <= at), default=min(self.versions))]


class Charge(Struct, frozen=True):
    """What the customer pays for an item every `months` months, after discounts and without tax."""

    product: str
    months: int
    net: Fraction
    unpriced: Unpriced | None


class Phase(Struct, frozen=True):
    """What a subscription charges from some date on. See `Version`."""

    charges: tuple[Charge, ...]
    metadata: dict[str, str]
    is_free: bool
    is_waived: bool
    is_trial: bool = False


Phases = dict[date, Phase]
"""A subscription's phases in order, keyed by the local date on which each begins."""


def list_phases(history: History, zone: str) -> Phases:
    """Returns the subscription's phases, including future ones such as the time after a discount ends. If
    there are several changes on one date, the last one counts."""
    first = min(history.versions)
    bounds = (
        at for one in history.discounts.values() for at in (one.start, one.end) if at and first < at < NEVER
    )
    changes = {*history.versions, *bounds}
    changes |= {at for start, one in history.invoiced.items() for at in (start, one.end) if at > first}
    periods = {_period_at(history, at, item) for at in changes for item in history.version_at(at).items}
    times = sorted(changes.union(*periods))
    return {local_date(at * SECOND, zone): _phase_at(history, at) for at in times if at < NEVER}


def phase_on(phases: Phases, day: date) -> Phase:
    return phases[max((one for one in phases if one <= day), default=min(phases))]


def find_first_change(before: Phases, after: Phases) -> date | None:
    """Returns the first date on which `before` and `after` differ, or None if they never do."""
    return min((day for day in before | after if phase_on(before, day) != phase_on(after, day)), default=None)


def _period_at(history: History, at: int, item: Item) -> tuple[int, int]:
    """Returns the start and end of the item's billing period at `at`. If a trial begins in the middle of a
    paid period, that period keeps its original end."""
    if not item.months:
        return at, at
    billed_at = max(
        (start for start, one in history.versions.items() if start <= at and not one.is_trial), default=at
    )
    anchor = history.version_at(billed_at).anchor
    first = datetime.fromtimestamp(anchor, UTC)
    days = term_of(datetime.fromtimestamp(at - anchor % 86_400, UTC).date(), first.date(), item.months)
    start, end = (int(datetime.combine(day, first.timetz()).timestamp()) for day in days)
    return max(start, min(history.versions)), end


def _phase_at(history: History, at: int) -> Phase:
    """Returns the phase at the time `at`. Items change at once, because Stripe prorates them. Discounts and
    waivers are taken from the invoice that began the billing period."""
    version = history.version_at(at)
    invoiced_at = max((_period_at(history, at, item)[0] for item in version.items), default=at)
    then = history.version_at(invoiced_at)
    is_waived = then.is_waived and invoiced_at < (then.resumes_at or NEVER)
    charges = _list_charges(version.items, _list_discounts(history, at, invoiced_at))
    return Phase(charges, version.metadata, version.is_free, is_waived, version.is_trial)


def _list_discounts(history: History, at: int, invoiced_at: int) -> list[Discount]:
    """Returns the discounts that apply at `at`. They are taken from the billing period's invoice. If we have
    not seen that invoice, they are the discounts that were valid at `invoiced_at`."""
    seen = history.invoiced.get(max((one for one in history.invoiced if one <= at), default=0))
    if seen and at < seen.end and seen.months == history.version_at(at).items[0].months:
        return [one for id, one in history.discounts.items() if id in seen.discounts]
    then = invoiced_at + _SAME_REQUEST_S
    return [one for one in history.discounts.values() if one.start <= then < (one.end or NEVER)]


def _list_charges(items: tuple[Item, ...], discounts: list[Discount]) -> tuple[Charge, ...]:
    left = {item.id: Fraction(item.amount) for item in items}
    unpriced = {item.id: item.unpriced for item in items}
    overall = "subscription" if any(one.owner == "subscription" for one in discounts) else "customer"
    for discount in sorted(discounts, key=lambda one: one.owner == overall):  # those of items come first
        owned = [one for one in items if discount.owner in (overall, one.id)]
        eligible = [one for one in owned if not discount.products or one.product in discount.products]
        total = sum((left[one.id] for one in eligible), Fraction(0))
        off = discount.amount or round_half_up(total * Fraction(discount.percent or 0) / 100)
        # If the items' billing periods differ, a discount applies to each on different invoices.
        is_unknown = not (discount.percent or discount.amount) or len({one.months for one in items}) > 1
        for one in eligible if total else ():
            left[one.id] *= max(1 - off / total, Fraction(0))
            if is_unknown:
                unpriced[one.id] = one.unpriced or "discount"
    return tuple(
        Charge(
            one.product, one.months, left[one.id] / (1 + Fraction(one.tax_percent) / 100), unpriced[one.id]
        )
        for one in items
    )
