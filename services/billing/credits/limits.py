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
"""Why a revision is held:

- account-day, day: it would exceed the limit of the account, or that of all accounts.
- held-credit: an earlier revision of the same credit is held.
"""
NO_LIMIT = "none"


class CreditLimits(Struct, frozen=True):
    """The most (hundredths) that one account, and all accounts, may get on a date of `zone` without approval.
    None is no limit; 0 holds every credit."""

    per_account: Amount | None
    all_accounts: Amount | None
    zone: str
    per_account_in: dict[str, Amount | None] = {}
    all_accounts_in: dict[str, Amount | None] = {}
    """The same two for the currencies that have limits of their own."""

    def for_currency(self, currency: str) -> CreditLimits:
        return CreditLimits(
            self.per_account_in.get(currency, self.per_account),
            self.all_accounts_in.get(currency, self.all_accounts),
            self.zone,
        )


class GrantedToday(Struct, frozen=True):
    """What was granted without approval on a day, in one currency (hundredths).

    `account` is the sum of the account's credits, with those that were taken back. `all_accounts` is the sum
    over the accounts that gained something: what one account lost makes no room for others.
    """

    account: Amount = Amount(0)
    all_accounts: Amount = Amount(0)


class LimitCheck(Struct, frozen=True):
    """Why a revision is held (None: it is not), the `limit` that it exceeds, and what is granted today with
    it."""

    hold_reason: HoldReason | None
    limit: Amount | None
    granted: GrantedToday


def check_limits(
    amount: Amount, held_amount: Amount, granted: GrantedToday, limits: CreditLimits
) -> LimitCheck:
    """Checks a revision of `amount` after what was `granted` today; `held_amount` is how much of the
    same credit is held now.

    A revision is held whole or not at all. Held credits do not count as granted, so one mistake does not hold
    the correct credits after it. A revision below zero is never held because of a limit.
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
    """Parses a setting like "5000 JPY=800000" into the general limit and those by currency. Without a general
    limit, `default` applies, multiplied for currencies with a small unit. Raises ValueError."""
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
