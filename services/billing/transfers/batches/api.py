"""The routes for batches of credit notes, which staff download and import into another billing system."""

from __future__ import annotations

import json
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from math import inf
from typing import Annotated, Any

from fastapi import APIRouter, Body, Query, Response
from sqlalchemy import Connection, Engine, Row, Select, desc, func, or_, select, tuple_, update

from garant.client.billing.batches import (
    BatchDetails,
    BatchResponse,
    CreditsToBatch,
    DownloadOptions,
    ImportOptions,
)
from garant.errors import Conflict
from garant.money import parse_amount
from garant.time import DAY
from services.billing.credits.batch_lines import batch_date
from services.billing.credits.quiet_period import find_quiet_periods
from services.billing.credits.write_offs.owed import read_owed
from services.billing.customers.parties import InvoicingRules, iso_country
from services.billing.customers.seller.store import with_chosen_issuer
from services.billing.customers.store import list_names
from services.billing.runtime.change_cache import ChangeCache
from services.billing.runtime.clock_jumps import read_clock_jump
from services.billing.subscriptions.store import read_subscriptions
from services.billing.subscriptions.usage.missing import find_awaited_usage, usage_period
from services.billing.tables import batch_lines, country_taxes, credit_transfers, customers, restores
from services.billing.transfers.batches.files import FORMULA, choose_taxes, write_file
from services.billing.transfers.batches.store import (
    cancel_batch,
    make_batch,
    read_balances,
    read_lines,
    reverse_batch,
    settle_batch,
)
from services.billing.transfers.jobs import plan_transfers
from services.billing.transfers.store import IS_TO_DEDUCT, NO_CONNECTOR
from shared.calendar import local_date
from shared.database import Clock, read_transaction, upsert_all, write_transaction
from shared.requests.billing.batches import BatchQuery, CancelBatch, MakeBatch, SettleBatch
from shared.web.api import AnyId, file_responses
from shared.web.paging import PAGED, CutPage, PageById

_RESTORE_WARNING_MS = 31 * DAY
_line, _transfer = batch_lines.c, credit_transfers.c


def credit_batch_routes(
    engine: Engine,
    rules: InvoicingRules,
    clock: Clock,
    is_started: Callable[[], bool],
    *,
    has_connector: bool,
) -> APIRouter:
    """Builds the routes for batches. With a connector, open batches can be finished but no new ones made."""
    routes = APIRouter(prefix="/credit-batches", tags=["credits"])
    unplanned = ChangeCache[list[str]]()

    def is_available(connection: Connection) -> bool:
        return with_chosen_issuer(connection, rules).credits_only and not has_connector

    def find_restore(connection: Connection) -> Any:
        at = restores.c.restored_at
        return connection.scalar(select(func.max(at)).where(at > clock() - _RESTORE_WARNING_MS))

    def add_cautions(connection: Connection, transfers: Sequence[Row[Any]]) -> Iterator[dict[str, Any]]:
        ids, today = sorted({one.subscription for one in transfers}), local_date(clock(), rules.zone)
        balances = read_balances(connection, [one.credit for one in transfers])
        quiet = find_quiet_periods(connection, ids, rules.quiet_minutes, clock())
        awaited = find_awaited_usage(connection, ids, clock())
        ended = {id for id, one in read_subscriptions(connection, ids).items() if not one.runs_on(today)}
        for transfer in transfers:
            balance = balances[transfer.credit]
            may_lapse = balance.forfeits and transfer.subscription in ended
            cautions = {
                "incomplete": balance.incomplete,
                "sent": transfer.system not in (None, NO_CONNECTOR) or transfer.written,
                "lapses": may_lapse and transfer.amount > read_owed(connection, balance),
                "declined": balance.decline_reason and not balance.declined,
                "quiet": transfer.subscription in quiet,
            }
            period = usage_period(balance.subscription, balance.cause, balance.period, rules.zone)
            yield transfer._asdict() | {
                "caution": next(filter(cautions.get, cautions), None),
                "awaits_usage": period in awaited,
            }

    @routes.get("/next", response_model=CreditsToBatch)
    def list_credits(query: Annotated[BatchQuery, Query()]) -> dict[str, Any]:
        """Lists the credits for the next batch, after bringing them up to date. The totals cover all matching
        credits that are not in a batch yet, even if one batch cannot hold them all."""
        with read_transaction(engine) as connection:
            available = is_available(connection)
            has_jumped = read_clock_jump(connection, clock(), rules.clock_jump_hours)
        waits_for = "start" if not is_started() else "clock" if has_jumped else None
        if available and not waits_for:
            plan_transfers(engine, clock, unplanned)
        with read_transaction(engine) as connection:
            is_listed = IS_TO_DEDUCT & (available and waits_for != "start")
            every = connection.execute(select(credit_transfers).where(is_listed).order_by("number")).all()
            countries = _read_countries(connection, select(_transfer.account).where(is_listed))
            chosen = [one for one in every if query.currency.upper() in ("", one.currency)]
            chosen = [one for one in chosen if query.country.upper() in ("", countries[one.account])]
            rest = [one for one in chosen if one.number > query.after]
            shown = rest[: query.limit]
            return {
                "is_available": available,
                "waits_for": waits_for if available else None,
                "credits": [
                    one | {"country": countries[one["account"]]} for one in add_cautions(connection, shown)
                ],
                "count": len(chosen),
                "totals": _add_up(chosen),
                "currencies": sorted({one.currency for one in every}),
                "countries": sorted(set(countries.values()) - {""}),
                "more_after": shown[-1].number if len(rest) > len(shown) else None,
                "restored_at": find_restore(connection),
            }

    @routes.get("", responses=PAGED, response_model=list[BatchResponse])
    def list_batches(page: Annotated[PageById, Query()], cut: CutPage) -> list[dict[str, Any]]:
        """Lists the batches, the latest first."""
        order = _line.made_at, _line.batch
        ids = select(_line.batch).group_by(*order).order_by(*map(desc, order)).limit(page.limit + 1)
        with read_transaction(engine) as connection:
            if page.after:
                ids = ids.where(tuple_(*order) < (read_lines(connection, page.after)[0].made_at, page.after))
            found = connection.scalars(ids).all()
            return [_describe(read_lines(connection, batch)) for batch in cut(found, page, str)]

    @routes.post("", status_code=201, response_model=BatchDetails)
    def make(body: MakeBatch, response: Response) -> dict[str, Any]:
        """Makes a batch that freezes the credits' amounts. Fails with 409 if an amount has changed."""
        with read_transaction(engine) as connection:
            if not is_available(connection):
                raise Conflict("batches need another system that issues the invoices, and no connector")
        credits = {credit: parse_amount(amount) for credit, amount in body.credits.items()}
        return answer(*make_batch(engine, credits, body.key, rules.zone, clock), response)

    def answer(batch: str, has_changed: bool, response: Response) -> dict[str, Any]:
        response.status_code = 201 if has_changed else 200
        return show(batch)

    @routes.get("/{batch}", response_model=BatchDetails)
    def show(batch: AnyId) -> dict[str, Any]:
        """Shows a batch with its lines."""
        with read_transaction(engine) as connection:
            lines = read_lines(connection, batch)
            more = {"options": _read_options(connection, lines), "restored_at": find_restore(connection)}
            more |= {"taxes": _read_taxes(connection), "document_date": batch_date(batch)}
            return _describe(lines) | _check_lines(connection, lines) | more

    @routes.post(
        "/{batch}/downloads", response_class=Response, responses=file_responses("text/csv", "application/zip")
    )
    def download(batch: AnyId, options: Annotated[DownloadOptions, Body()]) -> Response:
        """Returns the batch as a file, without its cancelled lines, and remembers the options."""
        with write_transaction(engine) as connection:
            if not (lines := [one for one in read_lines(connection, batch) if one.state != "cancelled"]):
                raise Conflict(f"{batch} is cancelled and must not be imported; make a new batch")
            names = dict(list_names(connection, {one.account for one in lines}, limit=None))
            taxes = None
            if options.taxes is not None:
                named = {iso_country(code): tax for code, tax in sorted(options.taxes.items())}
                upsert_all(connection, country_taxes, [{"country": one, "tax": named[one]} for one in named])
                known = _read_countries(connection, [one.account for one in lines])
                countries = {one.account: known[one.account] for one in lines}
                taxes = choose_taxes(countries, _read_taxes(connection), options)
            name, content = write_file(lines, names, batch_date(batch), options, taxes)
            remember = update(batch_lines).filter_by(number=f"{batch}-001")
            connection.execute(remember.values(options=options.model_dump_json(exclude={"taxes"})))
        headers = {"Content-Disposition": f'attachment; filename="{name}"'}
        return Response(content, 200, headers, "text/csv" if name.endswith(".csv") else "application/zip")

    @routes.post("/{batch}/settlement", status_code=201, response_model=BatchDetails)
    def settle(batch: AnyId, body: SettleBatch, response: Response) -> dict[str, Any]:
        """Records that the other billing system has imported the batch, and books the credits of its open
        lines as deducted. If interrupted, the request can safely be repeated."""
        return answer(batch, settle_batch(engine, batch, clock, body.rejected), response)

    @routes.post("/{batch}/cancellation", status_code=201, response_model=BatchDetails)
    def cancel(batch: AnyId, body: CancelBatch, response: Response) -> dict[str, Any]:
        """Cancels a batch, so that its credits can go into another batch. If its credit notes remain in the
        other system, settle the batch instead. The reason "deleted" also undoes an earlier settlement."""
        step = reverse_batch if body.reason == "deleted" else cancel_batch
        return answer(batch, step(engine, batch, clock, body.lines or None), response)

    return routes


def _add_up(rows: Sequence[Row[Any]]) -> dict[str, int]:
    totals = Counter[str]()
    for row in rows:
        totals[row.currency] += row.amount
    return dict(sorted(totals.items()))


def _read_options(connection: Connection, lines: Sequence[Row[Any]]) -> ImportOptions:
    """Returns the options of the batch's last download, or else those of the latest batch. The tax rate is
    copied only from a batch with the same single currency."""
    last = select(_line.options).where(_line.options.is_not(None)).order_by(_line.made_at.desc()).limit(1)
    foreign = select(_line.batch).where(or_(*(_line.currency != one for one in _add_up(lines))))
    latest, alike = (
        ImportOptions.model_validate_json(lines[0].options or connection.scalar(query) or "{}")
        for query in (last, last.where(_line.batch.not_in(foreign)))
    )
    return latest.model_copy(update={"tax": alike.tax})


def _read_taxes(connection: Connection) -> dict[str, str]:
    return dict(connection.execute(select(country_taxes).where(country_taxes.c.tax != "")).all())


def _read_countries(connection: Connection, accounts: Select[str] | list[str]) -> dict[str, str]:
    """Returns the customers' countries by account, and "" for an account without billing details."""
    rows = connection.execute(select(customers).where(customers.c.account.in_(accounts)))
    return defaultdict(
        str, {row.account: iso_country(json.loads(row.details).get("country", "CH")) for row in rows}
    )


def _check_lines(connection: Connection, lines: Sequence[Row[Any]]) -> dict[str, Any]:
    """Returns a batch's lines, and warnings about the unsettled ones, such as a credit that has shrunk."""
    open_lines = [one for one in lines if one.state == "open"]
    balances = read_balances(connection, (one.credit for one in open_lines))
    due = {credit: 0 if one.held else max(one.open, 0) for credit, one in balances.items()}
    fallen = {one.number: due[one.credit] for one in open_lines if due.get(one.credit, inf) < one.amount}
    countries = _read_countries(connection, [one.account for one in lines])
    of_file = sorted({countries[one.account] for one in open_lines} - {""})
    warnings = {"fallen": list(fallen), "countries": of_file if len(of_file) > 1 else []}
    names = list_names(connection, {one.account for one in open_lines}, limit=None) if open_lines else ()
    warnings["apostrophe"] = [name for _, name in names if FORMULA.match(name)]
    return {
        "lines": [
            one._asdict() | {"due": fallen.get(one.number), "country": countries[one.account]}
            for one in lines
        ],
        "warnings": {name: found for name, found in warnings.items() if found},
    }


def _describe(lines: Sequence[Row[Any]]) -> dict[str, Any]:
    valid = [one for one in lines if one.state != "cancelled"] or lines
    state = "open" if any(one.state == "open" for one in lines) else valid[0].state
    return lines[0]._asdict() | {"state": state, "count": len(valid), "totals": _add_up(valid)}
