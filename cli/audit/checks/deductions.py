"""Compares the ledger with what other billing systems say that they deducted.

Each deduction is compared with the system that made it, even if the vendor has since switched systems.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import UTC, date, datetime
from typing import Any, cast

from msgspec import Struct
from sqlalchemy import Engine, Row

from cli.audit.checks.findings import Difference
from garant.errors import OperatorError
from garant.money import Amount, format_amount
from services.billing.subscriptions.store import read_subscriptions
from services.billing.transfers.connectors.connector import (
    Connector,
    CreditLine,
    CreditWaits,
    PayoutNeeded,
    PaysOut,
    PlacedCredit,
    RationsReads,
)
from services.billing.transfers.connectors.registry import (
    ANSWERING,
    CONNECTORS,
    READABLE,
    InvoicedBy,
    open_connector,
)
from services.billing.transfers.store import NO_CONNECTOR, count_untraced, list_deducted, list_sent
from shared.database import read_transaction
from shared.locales.plurals import plural

_NOT_RECORDED = "it is not recorded which system"
"""Wording for a transfer whose billing system is unknown: release 0.1.0 stored none, and a restore loses
it."""


class DeductionCheck(Struct, frozen=True):
    """The result of `check_deductions`. `compared` counts the checked deductions of each billing system.
    `unchecked` has sentences about what could not be compared, and why."""

    differences: list[Difference]
    compared: dict[str, int]
    unchecked: list[str]


class _NotChecked(Exception):
    """A credit transfer cannot be looked up in the other billing system. The message says why."""


class _Systems:
    """Looks up credits in the configured billing systems. Only the current system has to be reachable."""

    def __init__(self, current: InvoicedBy, accounts: int) -> None:
        self.current, self._accounts = current, accounts
        self._connectors: dict[str, Connector] = {}
        self._problems: dict[str, str] = {}
        self._opened: set[str] = set()

    def find(self, system: str, transfer: Row[Any], amount: Amount) -> Sequence[PlacedCredit]:
        """Returns a transfer's credits in `system`. Raises _NotChecked, or the current system's errors."""
        if system not in READABLE:
            way = {NO_CONNECTOR: "API", "kafka": "Kafka connector"}.get(system, system)
            raise _NotChecked(f"a system behind the {way} cannot be asked what it has")
        try:
            if system not in self._opened:
                self._opened.add(system)
                self._connectors[system] = _read_sparingly(
                    cast(Connector, open_connector(system)), self._accounts
                )
            if system not in self._problems:
                return self._connectors[system].find(_credit_line(transfer, amount))
        except CreditWaits as error:  # it is about this credit only
            raise _NotChecked(str(error)) from error
        except OperatorError as error:
            if system == self.current and system in ANSWERING:
                raise
            self._problems[system] = f"{system} cannot be asked: {' '.join(str(error).split()).rstrip('.')}"
        raise _NotChecked(self._problems[system])

    def find_unpaid(self, system: str, transfer: Row[Any], placed: PlacedCredit) -> str | None:
        """Returns what staff must do to pay out a document's balance to a customer who has left, or None if
        nothing is needed. Raises _NotChecked."""
        connector = self._connectors[system]
        try:
            if isinstance(connector, PaysOut):
                connector.is_paid_out(_credit_line(transfer, placed.amount), placed, is_ended=True)
        except PayoutNeeded as advice:
            return str(advice)
        except OperatorError as error:
            raise _NotChecked(str(error)) from error
        return None

    def search(self, transfer: Row[Any], amount: Amount, but: str = "") -> dict[str, Sequence[PlacedCredit]]:
        """Looks for a transfer in every billing system except `but`, and returns the credits found by system.
        Systems that cannot be checked are skipped."""
        found = {}
        for system in (one for one in READABLE if one != but):
            with suppress(_NotChecked):
                found[system] = self.find(system, transfer, amount)
        return {system: placed for system, placed in found.items() if placed}


def _read_sparingly(connector: Connector, accounts: int) -> Connector:
    """Caches a connector's reads if its system has a quota of reads. Every deduction ever made is looked up
    each night, which would use up that quota."""
    return connector.cached(accounts) if isinstance(connector, RationsReads) else connector


def check_deductions(billing: Engine, invoiced_by: InvoicedBy, today: date | None = None) -> DeductionCheck:
    """Compares each deduction with the system that made it, and finds credits left behind in a former system.

    A credit may have become a customer's balance in that system. The balance is reported as unpaid only if
    the subscription has ended by `today`, since until then an invoice may still use it up. An unreachable
    system raises OperatorError only if it is the current system and keeps deductions for years (`ANSWERING`).
    """
    today = today or datetime.now(UTC).date()
    with read_transaction(billing) as connection:
        deducted, sent = list_deducted(connection), list_sent(connection)
        untraced = count_untraced(connection)
        ended = {
            id for id, one in read_subscriptions(connection).items() if one.ends_on and one.ends_on <= today
        }
    systems = _Systems(invoiced_by, len({one.account for one in (*deducted, *sent)}))
    differences: list[Difference] = []
    compared, unchecked = Counter[str](), Counter[tuple[str, str]]()
    for transfer in deducted:
        try:
            system, placed = _find_deduction(systems, transfer)
        except _NotChecked as reason:
            unchecked["deduction", str(reason)] += 1
            continue
        compared[system] += 1
        differences += _compare(transfer, placed)
        differences += _find_stranded(systems, transfer, transfer.deducted, but=system)
        # Releases that did not record `checked_at` booked a document without asking where its money went.
        if transfer.checked_at is None and transfer.subscription in ended:
            try:
                advice = [systems.find_unpaid(system, transfer, one) for one in placed if one.needs_payout]
            except _NotChecked as reason:
                unchecked["payout", str(reason)] += 1
            else:
                differences += [_difference("unpaid-credit", transfer, one) for one in advice if one]
    for transfer in sent:
        differences += _find_stranded(systems, transfer, transfer.amount, but=invoiced_by)
        if transfer.system not in (None, invoiced_by):
            try:
                systems.find(transfer.system, transfer, transfer.amount)
            except _NotChecked as reason:
                unchecked["open credit", f"{transfer.system} may still deduct that; {reason}"] += 1
        elif transfer.system is None and invoiced_by == "garant":
            unchecked["open credit", f"{_NOT_RECORDED} got that, and it may still deduct it"] += 1
    if untraced:
        unchecked["deduction", "the ledger has the document, but not the system that issued it"] = untraced
    sentences = [
        f"{count} {plural(count, what)} {plural(count, 'was', 'were')} not compared: {reason}."
        for (what, reason), count in unchecked.items()
    ]
    return DeductionCheck(differences, dict(compared), sentences)


def _find_deduction(systems: _Systems, transfer: Row[Any]) -> tuple[str, Sequence[PlacedCredit]]:
    """Returns the name of the system that made a deduction, and its credits there. Raises _NotChecked."""
    system = transfer.system
    if system is None:
        found = systems.search(transfer, transfer.deducted)
        for name, placed in found.items():
            if len(found) == 1 or any(one.document == transfer.document for one in placed):
                return name, placed
        if systems.current not in ANSWERING:
            raise _NotChecked(f"{_NOT_RECORDED} made it, and none whose settings are given has it")
        system = systems.current
    placed = systems.find(system, transfer, transfer.deducted)
    if not placed and (reason := CONNECTORS[system].if_missing):
        raise _NotChecked(reason)
    return system, placed


def _find_stranded(systems: _Systems, transfer: Row[Any], amount: Amount, but: str) -> Iterator[Difference]:
    for system, placed in systems.search(transfer, amount, but).items():
        kind, detail = "stranded-deduction", f"{system} has {_describe(placed)} as {transfer.reference}"
        yield Difference(kind, f"{kind}:{system}:{transfer.reference}", f"credit {transfer.credit}", detail)


def _compare(transfer: Row[Any], placed: Sequence[PlacedCredit]) -> Iterator[Difference]:
    amount, there = transfer.deducted, _describe(placed)
    if not placed:
        doubt = f"{_NOT_RECORDED} made it: if an earlier one did, leave it settled, and give its settings"
        yield _difference("missing-deduction", transfer, "" if transfer.system else doubt)
    elif len(placed) > 1:
        yield _difference("repeated-deduction", transfer, f"there are {there}")
    elif placed[0].document != transfer.document or not _is_booked(placed[0], transfer):
        yield _difference("changed-deduction", transfer, f"{there}, by the ledger {format_amount(amount)}")


def _is_booked(placed: PlacedCredit, transfer: Row[Any]) -> bool:
    """Whether the amount on the billing system's document matches the ledger's deduction. If the document
    needs a payout, it may exceed the deduction by up to the amount that staff have paid out by hand."""
    return bool(0 <= placed.amount - transfer.deducted <= (transfer.by_hand if placed.needs_payout else 0))


def _describe(placed: Sequence[PlacedCredit]) -> str:
    return ", ".join(f"{format_amount(one.amount)} on {one.document or 'a draft'}" for one in placed)


def _credit_line(transfer: Row[Any], amount: Amount) -> CreditLine:
    """Builds a CreditLine with only the fields that a connector needs to find the transfer."""
    return CreditLine(
        reference=transfer.reference,
        account=transfer.account,
        subscription=transfer.subscription,
        credit=transfer.credit,
        text="",
        amount=amount,
        currency=transfer.currency,
        service_date=date.min,
        written=amount,
    )


def _difference(kind: str, transfer: Row[Any], detail: str) -> Difference:
    about = f"credit {transfer.credit}, deducted by {transfer.document}"
    return Difference(kind, f"{kind}:{transfer.reference}", about, detail)
