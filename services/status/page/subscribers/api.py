"""The routes that list, remove, export, import and erase subscribers. No URL contains an email address."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Annotated, Any

from fastapi import APIRouter, Query
from sqlalchemy import Engine

from garant.client.erasure import ErasedAddresses
from garant.client.status.subscribers import ImportedSubscribers, Subscriber, SubscriberFile
from garant.errors import InvalidRequest, NotFound
from services.status.page.content.config import PageConfig
from services.status.page.incidents.store import check_components
from services.status.page.subscribers.subscriber_file import (
    SubscriberTable,
    read_subscribers,
    write_subscribers,
)
from services.status.page.subscribers.subscriptions import (
    erase_addresses,
    find_subscribers,
    import_subscribers,
    unsubscribe,
)
from services.status.tables import metadata, subscribers, subscription_requests
from shared.database import Clock, read_transaction, write_transaction
from shared.database.erasure import add_tagged_addresses, count_mentions, overwrite_free_pages
from shared.requests.erasure import EraseAddresses
from shared.requests.status.subscribers import ImportSubscribers, SubscriberSearch
from shared.user_input.errors import TableUnreadable
from shared.user_input.sheets.column_choices import ColumnsUndecided
from shared.user_input.sheets.hidden_rows import HiddenRowsUndecided
from shared.web.api import AnyId
from shared.web.paging import PAGED, CutPage, PageById

_Page = Annotated[PageById, Query()]


def subscriber_routes(
    engine: Engine, clock: Clock, page: Callable[[], PageConfig], check_caught_up: Callable[[], None]
) -> APIRouter:
    routes = APIRouter(tags=["subscribers"])

    @routes.get("/subscribers", responses=PAGED)
    def list_(query: _Page, cut: CutPage) -> Sequence[Subscriber]:
        """Everybody who gets the page's emails, the newest first."""
        return search(SubscriberSearch(search=""), query, cut)

    @routes.post("/subscribers/search", responses=PAGED)
    def search(body: SubscriberSearch, query: _Page, cut: CutPage) -> Sequence[Subscriber]:
        """Lists the subscribers whose address contains the search text. Post the same body for each page."""
        with read_transaction(engine) as connection:
            found = find_subscribers(connection, body.search, query.after, query.limit + 1)
        return cut(found, query, lambda one: one.position)

    @routes.delete("/subscribers/{subscriber}", status_code=204)
    def remove(subscriber: AnyId) -> None:
        """Unsubscribes somebody. Imports will skip the person, who can resubscribe with the form."""
        with write_transaction(engine) as connection:
            if not unsubscribe(connection, clock(), subscriber=subscriber):
                raise NotFound("no such subscriber; `garant subscriber list` lists them")

    @routes.post("/subscriber-exports")
    def export() -> SubscriberFile:
        """All subscribers as CSV. The activity log records who asked."""
        with read_transaction(engine) as connection:
            return SubscriberFile(csv=write_subscribers(find_subscribers(connection)))

    @routes.post("/subscriber-imports")
    def import_(body: ImportSubscribers) -> ImportedSubscribers:
        """Imports a file's new subscribers without emailing anybody. A repeat changes nothing."""
        config, undecided = page(), dict[str, Any]()
        try:
            table = read_subscribers(
                body.file, config.components, body.components, body.columns, body.hidden_rows
            )
        except ColumnsUndecided as error:
            if not body.list_undecided:
                raise InvalidRequest(f"The file {error} In the API, the option is `columns`.") from None
            table, undecided = SubscriberTable([]), {"undecided_columns": error.examples}
        except HiddenRowsUndecided as error:
            if not body.list_undecided:
                raise InvalidRequest(f"{error} In the API, the option is `hidden_rows`.") from None
            table, undecided = SubscriberTable([]), {"undecided_rows": error.lines}
        except TableUnreadable as error:
            raise InvalidRequest(f"The file {error}") from None
        if table.unknown_components:
            check_caught_up()
        check_components(set(body.components.values()) - {"*", "-"}, [one.id for one in config.components])
        with write_transaction(engine) as connection:
            result = import_subscribers(
                connection, table, body.language or config.language, body.dry_run, clock()
            )
        return ImportedSubscribers(**dict[str, Any](result, **undecided))

    @routes.post("/subscriber-erasures")
    def erase(body: EraseAddresses) -> ErasedAddresses:
        """Erases these addresses from the subscribers and sign-up requests. Later imports skip them."""
        with write_transaction(engine) as connection:
            columns = subscribers.c.address, subscription_requests.c.address
            addresses = add_tagged_addresses(connection, columns, body.addresses, body.spared_addresses)
            records = erase_addresses(connection, addresses, clock())
        kept = count_mentions(engine, metadata.sorted_tables, addresses)
        return ErasedAddresses(records=records, kept=kept, left_on_disk=not overwrite_free_pages(engine))

    return routes
