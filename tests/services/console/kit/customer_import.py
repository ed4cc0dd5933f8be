"""Sends a sheet to the console's import of customers."""

import re

import pytest

from garant.client import BILLING
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import Billing, billing_database
from tests.services.billing.kit.customer_imports import ADDRESS, MUSTER, SOLD, open_vendor
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.console.kit.running import find_accessibility_problems

PAGE = "/customers/subscriptions/import"
SHEET = f"""{SOLD},{ADDRESS},invoice_from,ends_on,targets,contacts,colour
S-1,A-1,1'200.00,year,01.04.2025,{MUSTER},,,shop,Eva Muster <eva@muster.example>,red
S-2,A-2,100,month,2025-12-01,<b>Bäckerei</b>,3550,Langnau,b@baeck.example,,2026-06-01,shop,,
S-3,A-3,2400,year,2026-01-01,Société SA,1204,Genève,c@societe.example,2026-01-01,,api,,
S-4,A-4,much,year,2026-01-01,{MUSTER},,,shpo,,
S-5,A-5,600,year,2025-07-01,{MUSTER},,,api,,
"""


@pytest.fixture
def vendor(tmp_path, clean_environment):
    clean_environment.setenv("GARANT_KAFKA_BOOTSTRAP", "127.0.0.1:1")
    with (
        billing_database("sqlite", tmp_path) as engine,
        open_vendor(Billing(engine, SetClock()), "sqlite", tmp_path) as vendor,
    ):
        yield vendor


@pytest.fixture
def bruno(vendor, tmp_path):
    console = new_console(tmp_path, vendor.billing.clock)
    sign_in(console, "bruno")
    return console


def send(console, file=SHEET, **values):
    values.setdefault("currency", "CHF")
    values["form"] = form_token(console.get(PAGE).text)
    return console.post(PAGE, data=values, files={"file": ("customers.csv", file)})


def read_seen(preview):
    return re.search('name="seen" value="([^"]+)"', preview.text)[1]


def subscriptions():
    return [one["subscription"] for one in BILLING.get_all("/subscriptions")]


def check_look(page):
    assert find_accessibility_problems(page) == []
    assert page.evaluate("document.documentElement.scrollWidth") <= 360
