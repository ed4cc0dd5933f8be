"""Billing's database as release 0.1.0 left it, migrated."""

from contextlib import contextmanager

from services.billing.tables import BILLING_DATABASE
from shared.database import migrate, open_engine
from tests.kit.databases import SetClock, empty_url
from tests.services.billing.kit.basics import Billing
from tests.system.upgrade.releases import load_dump, unpack_database


@contextmanager
def upgraded_billing(kind, folder):
    with empty_url(kind, folder) as url:
        if kind == "sqlite":
            url = unpack_database("0.1.0", "billing", folder)
        else:
            load_dump("0.1.0", "billing", url)
        billing = Billing(open_engine(url, BILLING_DATABASE), SetClock("2030-01-01T12:00:00.000Z"))
        try:
            migrate(billing.engine, BILLING_DATABASE)
            yield billing
        finally:
            billing.engine.dispose()
