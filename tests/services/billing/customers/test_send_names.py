"""Support has billing's names of the customers, and forgets a name that billing has erased."""

import asyncio

from garant.client.billing.customers import Customer
from services.billing.customers import send_names
from services.billing.customers.store import delete_customer, put_customer
from services.support.notifications.customer_names import read_customer_names
from shared.database import wall_clock, write_transaction
from shared.web.peer_client import PeerClient
from tests.kit.waiting import eventually
from tests.services.billing.kit.basics import billing_database
from tests.services.support.kit.basics import TOKEN, serve_api, support_database


async def test_support_follows_the_names(tmp_path, monkeypatch):
    monkeypatch.setattr(send_names, "_PAUSE_S", 0.01)
    monkeypatch.setattr(send_names, "_NAMES_PER_PAGE", 2)
    names = {"A-1": "Acme SA", "B-1": "Bolt AG", "C-1": "Zoé Rochat"}
    with (
        billing_database("sqlite", tmp_path) as billing,
        support_database("sqlite", tmp_path) as support,
        serve_api(support, wall_clock) as url,
    ):

        def is_copied():
            with support.connect() as connection:
                return read_customer_names(connection, ["A-1", "B-1", "C-1"]) == names

        with write_transaction(billing) as connection:
            for account, name in names.items():
                put_customer(connection, account, Customer(name=name), wall_clock)
        client = PeerClient(url, lambda: TOKEN, "X")
        task = asyncio.create_task(send_names.keep_sending_names(billing, client, lambda: None))
        try:
            await asyncio.to_thread(eventually, is_copied)
            with write_transaction(billing) as connection:
                delete_customer(connection, "C-1")
            del names["C-1"]
            await asyncio.to_thread(eventually, is_copied)
        finally:
            task.cancel()
