"""`garant credit`: the credits of customers, and those that need a decision by staff."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from operator import attrgetter
from uuid import uuid4

import click

from cli.commands import credit_batch
from cli.commands.goodwill import give_goodwill, take_goodwill_back
from cli.commands.open_items import print_open_items, print_settlements, settle_items
from cli.commands.roll_forward import show_roll_forward
from cli.terminal.options import account_option, author_option, json_option, required_key_option
from cli.terminal.output import is_interactive, print_json, print_table
from cli.terminal.typed_values import AMOUNT, DATE
from garant.client import BILLING
from garant.client.billing.credits import (
    CLAIM_CREDIT,
    DECLINE_CREDITS,
    GET_CREDIT,
    LIST_CLAIMS,
    LIST_CREDITS,
    LIST_HELD_CREDITS,
    LIST_LEDGER_ENTRIES,
    LIST_QUARANTINED,
    LIST_SUBSCRIPTION_CREDITS,
    MAX_CREDITS_AT_ONCE,
    RELEASE_CREDIT,
    RELEASE_CREDITS,
    RESOLVE_QUARANTINED,
    SETTLE_CREDIT,
    UNDO_SETTLEMENT,
    WITHDRAW_DECLINES,
    CreditResponse,
    HeldCreditResponse,
)
from garant.client.billing.invoices import LIST_UNSETTLED
from garant.client.billing.open_items import LIST_ITEM_SETTLEMENTS, LIST_OPEN_ITEMS
from garant.client.billing.paid_before import LIST_UNPAID_BEFORE, MARK_PAID_BEFORE, UnpaidCredit
from garant.client.billing.transfers import LIST_TRANSFERS, RETRY_TRANSFERS
from garant.errors import OperatorError
from garant.money import format_amount, parse_amount
from garant.time import parse_instant
from shared.calendar import local_date
from shared.terms.credit_periods import credit_day, period_dates
from shared.terms.zone import ask_working_zone

_REVIEWS = {
    "claim": "approve the claim with `garant credit release`, or refuse it with `garant credit decline`.",
    "unmeasured": "the credit would be smaller had the unmeasured time been up. `garant explain CREDIT` "
    "shows the gaps; correct them with `garant target correct` or `garant subscription change`.",
    "unconfirmed": "the credit would be smaller without outages that only another monitor has reported. "
    "Confirm them on the credit's page in the console, or with `garant target correct TARGET down`.",
    "mismatched": "the credit rests on a price or date that another producer has published, and that billing "
    "does not have. `garant verify` shows both values. If they agree now and the hold stays, release it.",
    "unpromised": "the credit follows from the built-in terms, which you have not chosen. If you promised "
    "them, `garant terms keep` ends this hold. Otherwise `garant credit decline` writes it off.",
    "imported": "the credit comes from imported history. If you have paid it, run `garant credit "
    "paid-before`; if you owe it, `garant credit release-all --imported`.",
    "declined": "the credit has risen since it was declined, or is for the same time or tickets as a "
    "declined credit. A release pays only the held amount; what was declined stays declined.",
    "restated": "new rules lead to other revisions. `garant credit quarantine` shows the new total.",
}

_STATUSES = ("held", "open", "deducted", "claimable", "expired", "written-off")

app = click.Group(help="View, claim, release and settle credits.")
app.add_command(give_goodwill)
app.add_command(take_goodwill_back)
app.add_command(credit_batch.app)
app.add_command(show_roll_forward)
app.add_command(settle_items)


@app.command("list")
@click.argument("subscription", required=False)
@click.option("--status", type=click.Choice(_STATUSES), help="Only credits with this status.")
@json_option
def list_credits(subscription: str | None, as_json: bool, status: str | None = None) -> None:
    """List credits and how much of each is open.

    A late response's credit that was withdrawn unused is only in `garant credit ledger`.
    """
    if subscription is None:
        rows: list[CreditResponse] = [*BILLING.read_all(LIST_CREDITS, status=status)]
    else:
        every = BILLING.read_all(LIST_SUBSCRIPTION_CREDITS, subscription)
        rows = [row for row in every if status in (None, row.status)]
    zone = ask_working_zone() if rows and not as_json else "UTC"
    columns: dict[str, Callable[[CreditResponse], object]] = {
        "credit": lambda one: one.credit,
        "for": lambda one: one.period if period_dates(one.period) else credit_day(one.period, zone),
        "booked": lambda one: local_date(parse_instant(one.booked_at), zone),
        "granted": lambda one: one.granted,
        "used": lambda one: one.used,
        "settled": lambda one: one.settled,
    }
    if any(row.claimable != "0.00" for row in rows):
        columns["unclaimed"] = lambda one: one.claimable
    if any(row.written_off != "0.00" for row in rows):
        columns["written_off"] = lambda one: one.written_off
    columns |= {"open": attrgetter("open"), "currency": attrgetter("currency")}
    columns["invoices"] = lambda one: ", ".join(one.invoices)
    has_notes = "unclaimed" in columns or any(row.decline_reason for row in rows)
    columns["note" if has_notes else "held"] = _why_not_deducted
    print_table(rows, as_json, **columns)


@app.command("ledger")
@click.argument("subscription")
@json_option
def show_ledger(subscription: str, as_json: bool) -> None:
    """Show every ledger entry of a subscription."""
    rows = BILLING.read_all(LIST_LEDGER_ENTRIES, subscription)
    optional = {name: attrgetter(name) for name in ("document", "document_date", "author")}
    print_table(
        rows,
        as_json,
        sequence=lambda one: one.sequence,
        kind=lambda one: one.kind,
        credit=lambda one: one.credit,
        revision=lambda one: one.revision,
        amount=lambda one: one.amount,
        currency=lambda one: one.currency,
        invoice=lambda one: one.invoice,
        booked_at=lambda one: one.booked_at,
        **{name: read for name, read in optional.items() if any(map(read, rows))},
    )
    for credit in () if as_json else BILLING.call(LIST_SUBSCRIPTION_CREDITS, subscription):
        if credit.status == "expired":  # expiry has no entry, so the entries add up to more than is owed
            amount = f"{credit.currency} {credit.claimable}"
            click.echo(f"expired after {credit.claim_until}, and not owed: {amount} of {credit.credit}")


@app.command("claimable")
@click.option("--expired", is_flag=True, help="List those whose last day is over instead.")
@account_option
@json_option
def list_claimable_credits(expired: bool, account: str | None, as_json: bool) -> None:
    """List credits that the customer has to ask for.

    The credits that expire first are at the top.
    """
    rows = BILLING.read_all(LIST_CREDITS, status="expired" if expired else "claimable", account=account)
    print_table(
        sorted(rows, key=lambda row: (row.claim_until is None, row.claim_until, row.credit)),
        as_json,
        account=lambda one: one.account,
        credit=lambda one: one.credit,
        claimable=lambda one: one.claimable,
        currency=lambda one: one.currency,
        claim_until=lambda one: one.claim_until or "any time",
    )


@app.command("claim")
@click.argument("credit")
@required_key_option
@click.option("--asked-on", type=DATE, help="The day on which the customer asked. Default: today.")
@click.option("--reference", help="Where the request is, such as a ticket.")
@click.option("--reason", help="Why a late claim is accepted.")
@author_option
def claim_credit(
    credit: str, key: str, asked_on: str | None, reference: str | None, reason: str | None, author: str
) -> None:
    """Record that the customer has asked for a credit.

    A month, quarter or year, such as S-1/uptime/2027-06, can be claimed before its credit is granted.
    """
    body = {"claim": key, "credit": credit, "asked_on": asked_on, "reference": reference, "reason": reason}
    subscription = _subscription_of(credit)
    answer = BILLING.call(CLAIM_CREDIT, subscription, body=body | {"author": author})
    credits, claims = {row.credit: row for row in answer}, BILLING.call(LIST_CLAIMS, subscription)
    accepted = [one for one in claims if one.accepted and credit in (one.credit, one.made_for)]
    for row in (credits[one.credit] for one in accepted):
        hold = "; on hold until `garant credit release`" if row.held else ""
        click.echo(f"claimed: {row.credit} (open: {row.open}{hold})")
        if row.forfeits:
            click.echo("What no invoice could have deducted is written off once the customer has left.")
    if not accepted:
        click.echo(f"noted: there is no credit {credit}. If one is granted, this claim counts by its date")


@app.command("claims")
@click.argument("subscription")
@json_option
def list_claims(subscription: str, as_json: bool) -> None:
    """Show who recorded which claim of a subscription."""
    rows = BILLING.call(LIST_CLAIMS, subscription)
    print_table(
        rows,
        as_json,
        credit=lambda one: one.credit,
        asked_on=lambda one: one.asked_on,
        accepted=lambda one: "yes" if one.accepted else "before its credit",
        reference=lambda one: one.reference,
        reason=lambda one: one.reason,
        author=lambda one: one.author,
        recorded_at=lambda one: one.recorded_at,
    )


@app.command("held")
@json_option
def list_held_credits(as_json: bool) -> None:
    """List credits that are on hold, and why.

    No invoice deducts them until they are released.
    """
    held = BILLING.read_all(LIST_HELD_CREDITS)
    if not as_json:
        _explain_reviews(held)
    print_table(
        held,
        as_json,
        account=lambda one: one.account,
        credit=lambda one: one.credit,
        amount=lambda one: one.amount,
        currency=lambda one: one.currency,
        because=lambda one: one.review or one.because,
        limit=lambda one: "" if one.review else one.limit,
        granted=lambda one: "" if one.review else one.granted,
        day=lambda one: one.day,
        held_at=lambda one: one.held_at,
    )


def _explain_reviews(held: Sequence[HeldCreditResponse | UnpaidCredit]) -> None:
    for reason, advice in _REVIEWS.items():
        if count := sum(row.review == reason for row in held):
            click.echo(f"warning: {count} held as {reason}: {advice}", err=True)


def _explain_holds_left(released: set[str]) -> None:
    """The release of an imported credit leaves its other holds in force."""
    if released and (held := [row for row in BILLING.read_all(LIST_HELD_CREDITS) if row.credit in released]):
        click.echo(f"still on hold: {len(held)}; see `garant credit held`")
        _explain_reviews(held)


@app.command("release")
@click.argument("credit")
@required_key_option
@click.option("--reason", required=True, help="Reason for release.")
@author_option
@click.option("--amount", type=AMOUNT, help="Release it only if exactly this amount is on hold.")
def release_credit(credit: str, key: str, reason: str, author: str, amount: str | None) -> None:
    """Release a held credit for deduction from the next invoice."""
    body = {"release": key, "credit": credit, "author": author, "reason": reason, "amount": amount}
    credits = BILLING.call(RELEASE_CREDIT, _subscription_of(credit), body=body)
    left = next(row for row in credits if row.credit == credit)
    click.echo(f"released: {credit} (open: {left.open})")
    _explain_holds_left({credit} if left.status == "held" else set())


@app.command("release-all")
@required_key_option
@click.option("--reason", required=True, help="Reason for release.")
@author_option
@click.option("--match", default="", help="Only credits with this in their id, such as uptime/2026-11.")
@click.option("--currency", help="Only credits in this currency.")
@click.option("--imported", is_flag=True, help="Only credits from imported history, also unclaimed ones.")
@click.option("--amount", type=AMOUNT, help="The total on hold. Without it the total is only shown.")
def release_all_credits(
    key: str, reason: str, author: str, match: str, currency: str | None, imported: bool, amount: str | None
) -> None:
    """Release many held credits, such as those of an outage or import.

    Nothing is released unless --amount is exactly their total. Claims that await approval are left out.
    """
    rows: Sequence[HeldCreditResponse | UnpaidCredit] = [
        row
        for row in (
            BILLING.call(LIST_UNPAID_BEFORE).credits if imported else BILLING.read_all(LIST_HELD_CREDITS)
        )
        if match in row.credit and (currency is None or currency.upper() == row.currency)
    ]
    _explain_reviews([] if imported else rows)
    held = [
        (row, row.unpaid if isinstance(row, UnpaidCredit) else row.amount)
        for row in rows
        if row.review != "claim"
    ]
    if not held:
        click.echo("nothing to release; see `garant credit held`")
        return
    currencies = sorted({row.currency for row, _ in held})
    if len(currencies) > 1:
        raise OperatorError(f"credits in {', '.join(currencies)} are held; choose one with --currency")
    total = sum(parse_amount(seen) for _, seen in held)
    if amount is None or parse_amount(amount) != total:
        raise OperatorError(
            f"nothing was released. Credits on hold: {len(held)}, in total {currencies[0]} "
            f"{format_amount(total)}; to release them, repeat with --amount {format_amount(total)}"
        )
    released = 0
    for start in range(0, len(held), MAX_CREDITS_AT_ONCE):
        credits = {row.credit: seen for row, seen in held[start : start + MAX_CREDITS_AT_ONCE]}
        body = {"release": key, "credits": credits, "author": author, "reason": reason}
        released += len(BILLING.call(RELEASE_CREDITS, body=body).credits)
    click.echo(f"released: {released} of {len(held)}")
    _explain_holds_left({row.credit for row, _ in held if row.review == "imported"})
    if released < len(held):
        raise OperatorError(
            "the others have changed meanwhile, have a waiting claim, or this key released them before; "
            "see `garant credit held`"
        )


@app.command("decline")
@click.argument("credits", nargs=-1)
@click.option("--all", "is_all", is_flag=True, help="All credits that are held as unpromised.")
@click.option("--reason", help="The customer reads it. Stored permanently: no personal data.")
@click.option("--undo", is_flag=True, help="Take the decline back.")
@click.option("--dry-run", is_flag=True, help="Only show the effect.")
@click.option("--yes", is_flag=True, help="Do not ask at a terminal.")
@author_option
def decline_credits(
    credits: tuple[str, ...],
    is_all: bool,
    author: str,
    reason: str | None = None,
    undo: bool = False,
    dry_run: bool = False,
    yes: bool = False,
) -> None:
    """Decline the undeducted part of credits, or undo that.

    --reason is required, except for credits held as unpromised: they rest on terms that you never offered.
    """
    if is_all == bool(credits):
        raise click.UsageError("Name the credits, or give --all.")
    if is_all + undo + (reason is not None) > 1:
        raise click.UsageError("Give only one of --all, --reason and --undo.")
    unpromised = [row.credit for row in BILLING.read_all(LIST_HELD_CREDITS) if row.review == "unpromised"]
    is_decision = undo or reason is not None
    if not is_decision and (others := sorted(set(credits).difference(unpromised))):
        raise OperatorError(f"{others[0]} is not held as unpromised; give the customer a --reason")
    chosen, declined = credits or unpromised, 0
    amounts = {one: _preview_decline(one, undo) for one in chosen if is_decision or dry_run}
    if reason and set(amounts.values()) != {"0.00"}:
        click.echo("Customers read the reason in portal, explanation and statement, without your name.")
        emailed = "A customer who claimed the credit or was told of it gets an email."
        click.echo(emailed if BILLING.call(GET_CREDIT, chosen[0]).emails_on else "No email is sent.")
    if dry_run:
        return
    if is_decision and not yes and is_interactive():
        click.confirm("Take the decline back?" if undo else "Decline?", abort=True)
    for start in range(0, len(chosen), MAX_CREDITS_AT_ONCE):
        why = {} if reason is None else {"reason": reason, "amounts": amounts}
        body = {"credits": chosen[start : start + MAX_CREDITS_AT_ONCE], "author": author, **why}
        declined += len(BILLING.call(WITHDRAW_DECLINES if undo else DECLINE_CREDITS, body=body).credits)
    click.echo(f"{'taken back' if undo else 'declined'}: {declined}")


def _preview_decline(credit: str, undo: bool) -> str:
    """Prints and returns the amount that the customer would lose by a decline, or regain by undoing it."""
    one = BILLING.call(GET_CREDIT, credit)
    parts = one.open, one.claimable, one.written_off if undo else "0"
    amount = format_amount(max(sum(map(parse_amount, parts)), 0))
    effect = "is due again, subject to any earlier hold or restriction" if undo else "will not be paid"
    if undo and not (one.decline_reason or (one.review == "unpromised" and one.written_off != "0.00")):
        click.echo(f"{credit} is not declined, so nothing changes")
    elif not undo and amount == "0.00":
        click.echo(f"{credit} is already paid, declined or written off, so nothing changes")
    else:
        click.echo(f"{credit}: {one.currency} {amount} of {one.granted} {effect}")
    return amount


@app.command("settle")
@click.argument("credit")
@click.argument("amount", type=AMOUNT)
@required_key_option
@click.option("--reason", help="How it was paid out, or why it is waived.")
@click.option("--document", help="The number of another system's invoice or credit note that deducted it.")
@click.option("--document-date", type=DATE, help="The date on that document, for the roll-forward.")
def settle_credit(
    credit: str,
    amount: str,
    key: str,
    reason: str | None,
    document: str | None,
    document_date: str | None = None,
) -> None:
    """Record that a credit was paid out, or deducted elsewhere.

    A negative amount (write `--` before it) waives what the customer owes back. With --document, it instead
    records that the document was voided, which reopens the credit. If CREDIT is a price rise, a negative
    amount with --document records that the document charged the rise.

    A credit that was written off can still be paid out. The amount 0 corrects a document's date.
    """
    body = {"settlement": key, "credit": credit, "amount": amount, "reason": reason, "document": document}
    BILLING.call(SETTLE_CREDIT, _subscription_of(credit), body=body | {"document_date": document_date})
    click.echo(f"settled: {amount} of {credit}")


@app.command("paid-before")
@click.argument("day", type=DATE, required=False)
@click.option("--except", "kept", multiple=True, metavar="CREDIT", help="A credit that you have not paid.")
@click.option("--amount", multiple=True, metavar="CHF=120.00", help="The total in each currency.")
@author_option
def mark_paid_before(day: str | None, kept: tuple[str, ...], amount: tuple[str, ...], author: str) -> None:
    """Mark imported credits as already paid outside Garant.

    With DAY, mark all unpaid credits from before that day instead. Unless --amount is exactly their total,
    the credits are only listed.
    """
    scope = f"before {day}" if day else "in imported history"
    unpaid = BILLING.call(LIST_UNPAID_BEFORE, day=day).credits
    if unknown := set(kept).difference(row.credit for row in unpaid):
        raise OperatorError(f"{min(unknown)} is no unpaid credit {scope}; check --except")
    if not (chosen := [row for row in unpaid if row.credit not in kept]):
        click.echo(f"nothing to mark {scope}")
        return
    sums = Counter[str]()
    for row in chosen:
        sums[row.currency] += parse_amount(row.unpaid)
    if set(amount) != (totals := {f"{currency}={format_amount(total)}" for currency, total in sums.items()}):
        print_table(
            chosen,
            **{name: attrgetter(name) for name in ("account", "credit", "status", "unpaid", "currency")},
        )
        options = " ".join(f"--amount {total}" for total in sorted(totals))
        raise OperatorError(f"nothing was marked. To mark these {len(chosen)} as paid, repeat with {options}")
    skipped: dict[str, str] = {}
    for start in range(0, len(chosen), MAX_CREDITS_AT_ONCE):
        credits = {row.credit: row.unpaid for row in chosen[start : start + MAX_CREDITS_AT_ONCE]}
        body = {"settlement": uuid4().hex, "credits": credits}
        skipped |= BILLING._replace(author=author).call(MARK_PAID_BEFORE, body=body, timeout_s=600).skipped
    click.echo(f"marked as paid: {len(chosen) - len(skipped)} of {len(chosen)}")
    if skipped:
        raise OperatorError("\n".join(f"skipped {credit}: {why}" for credit, why in skipped.items()))


@app.command("undo-settlement")
@click.argument("credit")
@click.argument("entry", type=int)
@click.option("--reason", required=True, help="The customer reads it. Stored permanently: no personal data.")
@author_option
@click.option("--yes", is_flag=True, help="Do not ask at a terminal.")
def undo_settlement(yes: bool, **body: str | int) -> None:
    """Undo a manual settlement.

    ENTRY is its number in `garant credit ledger`.
    """
    record = BILLING.call(GET_CREDIT, body["credit"])
    for one in (one for one in record.undoable if one.sequence == body["entry"]):
        debtor, amount = "You owe" if one.amount[0] == "-" else "The customer owes", one.amount.lstrip("-")
        click.echo(f"{debtor} {one.currency} {amount} again. The customer reads the reason in the portal.")
        if is_interactive() and not yes:
            click.confirm("Undo the settlement?", abort=True)
    BILLING.call(UNDO_SETTLEMENT, body=body)
    click.echo(f"undone: entry {body['entry']} of {record.credit}")


@app.command("transfers")
@json_option
def list_credit_transfers(as_json: bool) -> None:
    """List credits that an external billing system has yet to deduct.

    The `problem` column says why a credit has not reached that system yet, or what a person must do.
    """
    print_table(
        BILLING.read_all(LIST_TRANSFERS, waiting="true"),
        as_json,
        credit=lambda one: one.credit,
        account=lambda one: one.account,
        amount=lambda one: one.amount,
        currency=lambda one: one.currency,
        problem=lambda one: one.problem,
        changed_at=lambda one: one.changed_at,
    )


@app.command("retry")
@click.argument("credit", required=False)
@click.option("--to-new-system", is_flag=True, help="Send a CREDIT that waits after a switch of systems.")
def retry_credit_transfers(credit: str | None, to_new_system: bool) -> None:
    """Ask the external billing system about credits again now.

    Without CREDIT, all transfers that have a problem are retried. With CREDIT, the quiet period that follows
    a change is skipped. `garant credit transfers` shows the result within a minute.
    """
    if to_new_system and credit is None:
        raise click.UsageError("--to-new-system needs a CREDIT: check each one in the old system first.")
    number = BILLING.call(RETRY_TRANSFERS, body={"credit": credit, "to_new_system": to_new_system}).transfers
    if credit is not None and not number:
        raise click.ClickException(f"no transfer of {credit} is open; see `garant credit transfers`")
    click.echo(f"to be tried again: {number}")


@app.command("unsettled")
@click.option("--recorded", is_flag=True, help="List the records of settled items instead, newest first.")
@json_option
def list_unsettled_credits(as_json: bool, recorded: bool = False) -> None:
    """List credits and other amounts that must be settled manually.

    No future invoice settles them. Held credits come first. The customer gets a positive amount, and owes a
    negative amount.
    """
    if recorded:
        print_settlements(BILLING.read_all(LIST_ITEM_SETTLEMENTS), as_json)
        return
    items = BILLING.read_all(LIST_OPEN_ITEMS)
    pages = list(BILLING.read_pages(LIST_UNSETTLED))
    credits = [row for page in pages for row in page.credits]
    credits.sort(key=lambda row: row.reason not in ("over-limit", "claim"))
    invoices = [row for page in pages for row in page.invoices_after_end]
    if as_json:
        print_json({"credits": credits, "invoices_after_end": invoices, "open_items": items})
        return
    credits = [row for row in credits if row.reason != "price-changed"]  # these are among the items
    listed = {row.credit for row in credits}
    print_table(
        credits,
        account=lambda one: one.account,
        subscription=lambda one: one.subscription,
        credit=lambda one: one.credit,
        amount=lambda one: one.amount,
        currency=lambda one: one.currency,
        reason=lambda one: one.reason,
    )
    if items := [one for one in items if one.item not in listed]:
        print_open_items(items)


@app.command("quarantine")
@json_option
def list_conflicting_credits(as_json: bool) -> None:
    """List credits that contradict the ledger.

    They are not booked. Record your decision with `garant credit resolve`. That books nothing, unless you add
    --book. You can use --book only for a credit that an upgrade has recalculated under new rules.
    """
    print_table(
        BILLING.read_all(LIST_QUARANTINED),
        as_json,
        id=lambda one: one.id,
        credit=lambda one: one.credit,
        revision=lambda one: one.revision,
        amount=lambda one: one.amount,
        reason=lambda one: one.reason,
        origin=lambda one: one.origin,
        times_seen=lambda one: one.times_seen,
        first_seen_at=lambda one: one.first_seen_at,
    )


@app.command("resolve")
@click.argument("id", type=click.IntRange(min=1))
@click.option("--resolution", required=True, help="What was decided.")
@click.option("--book", is_flag=True, help="Book the total of a credit that new rules have restated.")
def resolve_conflicting_credit(id: int, resolution: str, book: bool = False) -> None:
    """Record what was decided about a conflicting credit."""
    BILLING.call(RESOLVE_QUARANTINED, id, body={"resolution": resolution} | ({"book": True} if book else {}))
    click.echo(f"resolved: {id}")


def _subscription_of(credit: str) -> str:
    return credit.partition("/")[0]


def _why_not_deducted(credit: CreditResponse) -> str:
    if credit.status == "expired":
        return f"expired after {credit.claim_until}"
    if credit.status == "claimable":
        return f"to be claimed by {credit.claim_until}" if credit.claim_until else "to be claimed"
    if credit.held:
        return "held after a decline" if credit.review == "declined" else credit.review or "beyond a limit"
    return "incomplete" if credit.incomplete else "declined" if credit.declined != "0.00" else ""
