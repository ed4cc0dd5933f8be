"""Daily credit limits: how much may be granted in a day before somebody has to approve it (ADR 0012).

Every credit is booked; a limit only decides whether invoices may deduct it without approval. Amounts are
counted by the local date of booking and by currency, for each account and for all accounts. This module reads
no clock and no database.
"""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from garant.money import UNITS_PER_EURO, Amount, parse_amount

HoldReason = Literal["account-day", "day", "held-credit"]
"""Why a credit revision is put on hold:

- account-day: the revision would exceed the daily limit of its account.
- day: the revision would exceed the daily limit of all accounts together.
- held-credit: an earlier revision of the same credit is on hold.
"""
NO_LIMIT = "none"


class CreditLimits(Struct, frozen=True):
    """The daily credit limits: how much (in hundredths) one account, and all accounts together, may be
    granted without approval on one date in the time zone `zone`. None means no limit, and 0 holds every
    credit."""

    per_account: Amount | None
    all_accounts: Amount | None
    zone: str
    per_account_in: dict[str, Amount | None] = {}
    all_accounts_in: dict[str, Amount | None] = {}
    """Overrides of the daily limit `all_accounts`, by currency. `per_account_in` overrides `per_account`."""
    review_claims: bool = False

    def for_currency(self, currency: str) -> CreditLimits:
        return CreditLimits(
            self.per_account_in.get(currency, self.per_account),
            self.all_accounts_in.get(currency, self.all_accounts),
            self.zone,
        )


class GrantedToday(Struct, frozen=True):
    """The totals of the credits that were granted without approval on one day, in hundredths of one currency.

    `account` is the total of one account, and falls when one of the account's credits is lowered.
    `all_accounts` is the sum over all accounts, in which an account with a negative total counts as 0. A
    large reduction for one account therefore does not let other accounts exceed the daily limit.
    """

    account: Amount = Amount(0)
    all_accounts: Amount = Amount(0)


class LimitCheck(Struct, frozen=True):
    """The result of checking a revision against the daily limits.

    `hold_reason` is None if the revision is not held. `limit` is the limit that the revision exceeds, if any.
    `granted` has the day's totals, which include the revision only if it is not held.
    """

    hold_reason: HoldReason | None
    limit: Amount | None
    granted: GrantedToday


def check_limits(
    amount: Amount, held_amount: Amount, granted: GrantedToday, limits: CreditLimits
) -> LimitCheck:
    """Checks a revision of `amount` against the daily limits. `granted` has today's totals so far, and
    `held_amount` is how much of the same credit is on hold already.

    A revision is held whole or not at all. Held credits do not count as granted, so one wrong credit does not
    put the correct credits after it on hold. A negative revision never exceeds a limit.
    """
    if held_amount > 0:
        return LimitCheck("held-credit", None, granted)
    net = Amount(granted.account + amount)
    after = GrantedToday(net, Amount(granted.all_accounts - max(granted.account, 0) + max(net, 0)))
    if amount > 0 and limits.per_account is not None and net > limits.per_account:
        return LimitCheck("account-day", limits.per_account, granted)
    if amount > 0 and limits.all_accounts is not None and after.all_accounts > limits.all_accounts:
        return LimitCheck("day", limits.all_accounts, granted)
    return LimitCheck(None, None, after)


def parse_limits(text: str | None, default: Amount) -> tuple[Amount | None, dict[str, Amount | None]]:
    """Parses a setting like "5000 JPY=800000" into the general limit and the limits of single currencies. If
    the setting has no general limit, `default` applies, scaled up for currencies with a small unit, such as
    the yen. Raises ValueError for a malformed setting."""
    parts, named = [] if text is None else text.split() or [text], dict[str, Amount | None]()
    general = parts.pop(0) if parts and "=" not in parts[0] else None
    for part in parts:
        currency, _, limit = part.partition("=")
        if not limit or currency in named:
            raise ValueError(
                f"{text!r} is not a limit; write the general amount first, and then each currency once, "
                'like "10000.00 JPY=1500000 USD=none"'
            )
        named[currency] = parse_limit(limit)
    if general is not None:
        return parse_limit(general), named
    scaled = {one: Amount(default * times) for one, times in UNITS_PER_EURO.items()}
    return default, {**scaled, **named}


def parse_limit(text: str) -> Amount | None:
    """Parses the limit in a setting: "10000.00", or "none". Raises ValueError for anything else."""
    if text == NO_LIMIT:
        return None
    try:
        limit = parse_amount(text)
    except ValueError:
        limit = Amount(-1)
    if limit < 0:
        raise ValueError(
            f'{text!r} is not a limit; write an amount like "10000.00" ("0" holds every credit), '
            f'or "{NO_LIMIT}"'
        )
    return limit
