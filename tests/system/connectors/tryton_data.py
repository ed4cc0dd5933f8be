"""Fills a new Tryton database, in Tryton's own environment: a Swiss company with two rates of VAT, and a
customer with two invoices. The user `garant` has the rights that the manual names; `guest` has no group, and
`homeless` no company.

    python tryton_data.py DATABASE trytond.conf PASSWORD
"""

import datetime as dt
import sys
from decimal import Decimal

from proteus import Model, Wizard
from proteus import config as proteus_config
from trytond.modules.account.tests.tools import create_chart, create_fiscalyear, create_tax, get_accounts
from trytond.modules.account_invoice.tests.tools import set_fiscalyear_invoice_sequences
from trytond.modules.company.tests.tools import create_company, get_company

RATES = ((Decimal("0.077"), None, dt.date(2023, 12, 31)), (Decimal("0.081"), dt.date(2024, 1, 1), None))

proteus_config.set_trytond(sys.argv[1], config_file=sys.argv[2])
Module = Model.get("ir.module")
Module.click(Module.find([("name", "=", "account_invoice")]), "activate")
Wizard("ir.module.activate_upgrade").execute("upgrade")
Currency = Model.get("currency.currency")
franc = Currency(name="Franc", code="CHF", symbol="CHF", rounding=Decimal("0.01"))
yen = Currency(name="Yen", code="JPY", symbol="JPY", rounding=Decimal(1), digits=0)
for currency, rate in ((franc, 1), (yen, 170)):
    currency.rates.new(date=dt.date(2020, 1, 1), rate=Decimal(rate))
    currency.save()
create_company(currency=franc)
create_chart()
company, accounts = get_company(), get_accounts()
for year in (2023, 2024, 2025):
    days = (dt.date(year, 1, 1), dt.date(year, 12, 31))
    fiscalyear = create_fiscalyear(today=days[0])
    fiscalyear.start_date, fiscalyear.end_date = days
    set_fiscalyear_invoice_sequences(fiscalyear).click("create_period")

Tax = Model.get("account.tax")
vat = Tax(name="VAT", description="VAT", type="none", company=company)
vat.save()
for rate, since, until in RATES:
    part = create_tax(rate)
    part.parent, part.start_date, part.end_date = vat, since, until
    part.save()

for name, (rate, since, until) in zip(("Old VAT", "New VAT"), RATES, strict=True):
    tax = create_tax(rate)
    tax.name, tax.start_date, tax.end_date = name, since, until
    tax.save()

for login in ("garant", "guest", "homeless"):
    user = Model.get("res.user")(name=login, login=login, password=sys.argv[3])
    if login != "guest":
        user.groups.extend(Model.get("res.group").find([("name", "in", ["Account", "Accounting"])]))
    while user.companies:
        user.companies.pop()
    user.company = None
    if login != "homeless":
        user.companies.append(Model.get("company.company")(company.id))
        user.company = company
    user.save()

party = Model.get("party.party")(name="Muster AG", code="A-1")
party.addresses[0].street = "Rue de l'Exemple 12"
party.save()


def invoice(day: dt.date) -> Model:
    """The customer's invoice for a month of 100.00."""
    one = Model.get("account.invoice")(type="out", party=party, invoice_date=day)
    line = one.lines.new()
    line.account, line.description = accounts["revenue"], "Subscription"
    line.quantity, line.unit_price = 1, Decimal("100.0000")
    line.taxes.append(Tax(vat.id))
    one.save()
    return one


invoice(dt.date(2023, 12, 1)).click("post")
invoice(dt.date(2024, 1, 1))
