"""What is compared at every stop. To add a check, write a function and list it in `CHECKS`.

A check loops over what is expected, never over what Garant shows, so that an empty answer fails. It is
repeated until it passes, so it must change nothing.
"""

import re
from collections import Counter
from datetime import timedelta
from decimal import Decimal
from urllib.parse import urlencode

from garant.client import BILLING, STATUS, SUPPORT
from tests.system.oracle.clock import dates, later, month_first
from tests.system.oracle.periods import period_named
from tests.system.year.expected import Budget, first_day, forecast_budget, measured_ms
from tests.system.year.installation import contact_address, local_time, page_text, pdf_text, to_ms
from tests.system.year.journal_oracle import judged_figures
from tests.system.year.story import APOLOGY, CUSTOMERS, STARTS_AT

_FIGURES = ("window_ms", "excluded_ms", "unmeasured_ms", "down_ms", "uptime_percent", "met")
_MOVEMENTS = ("granted", "goodwill", "revised", "deducted", "paid_out", "declined", "expired", "written_off")
_WITH_VAT = Decimal("1.081")
_CREDIT_TITLES = {"goodwill": "Goodwill credit", "response": "Late response to ticket"}
_STATUS_WORDS = {
    "held": {"console": "On hold", "portal": "Being reviewed"},
    "claimable": {"console": "Claimable", "portal": "Ready to claim"},
    "expired": {"console": "Expired", "portal": "Not claimed in time"},
    "open": {"console": "Open", "portal": "Approved"},
    "deducted": {"console": "Deducted", "portal": "Deducted or paid out"},
    "paid": {"console": "Deducted", "portal": "Deducted or paid out"},
    "withdrawn": {"console": "Withdrawn", "portal": "Withdrawn"},
    "overpaid": {"console": "deducted in excess", "portal": "Reduced"},
    "declined": {"console": "Declined", "portal": "Declined"},
}


def _money(amount):
    return f"CHF {Decimal(amount):,.2f}"


def _minutes(ms):
    """Such as "8 h 45 min" or "1 day 17 h", rounded down."""
    hours, minutes = divmod(ms // 60_000, 60)
    if hours // 24 == 1:
        return f"1 day {_minutes(ms - 24 * 3_600_000)}"
    if hours:
        return f"{hours} h {minutes:02} min" if minutes else f"{hours} h"
    return f"{minutes} min" if minutes else "–"


def _period_words(name):
    """Such as "March 2027", "Q1 2027" or "2027"."""
    period = period_named(name.rpartition("/")[2])
    return f"{period.first:%B %Y}" if period.months == 1 else " ".join(reversed(period.name.split("-")))


def _pick(figures):
    return {name: figures[name] for name in _FIGURES}


def _part(page, element_id):
    found = page.get_element_by_id(element_id, None)
    assert found is not None, f"no {element_id} in: {page_text(page)}"
    return page_text(found)


def _rows(page, kind):
    return [page_text(row) for row in page.xpath(f".//*[starts-with(@id, '{kind}-')]")]


def _invoice_totals(expected, account):
    price = CUSTOMERS[account].price
    return [(price - deducted) * _WITH_VAT for deducted in expected.deductions[account].values()]


def _name_in_story(booked):
    by_month = f"{booked['subscription']}/{booked['cause']}/{booked['period'][:7]}"
    return booked["credit"] if booked["cause"] == "uptime" else by_month


def check_booked(installation, expected):
    """The story, the oracle and billing have the same credits and closed months. The oracle reads the
    journal, which has no goodwill."""
    results = installation.oracle.results_at(to_ms(installation.now))
    totals = {name: str(credit.total) for name, credit in expected.credits.items()}
    earned = {name: totals[name] for name in totals.keys() - expected.credits_for("goodwill")}
    assert {_name_in_story(credit): credit["total"] for credit in results.credits.values()} == earned
    booked = BILLING.get_all("/credits")
    assert sorted((_name_in_story(credit), credit["granted"]) for credit in booked) == sorted(totals.items())
    held = {name for name, credit in expected.credits.items() if credit.status == "held"}
    assert {credit["credit"] for credit in booked if credit["held"]} == held
    for account, customer in CUSTOMERS.items():
        until = min(month_first(installation.now.date()), customer.ends_on)
        closed = {f"{day:%Y-%m}" for day in dates(customer.starts_on, until)}
        assert {month for owner, month in results.months if owner == account} == closed
        listed = BILLING.get(f"/accounts/{account}/statements")
        assert {statement["month"] for statement in listed if not statement["provisional"]} == closed
        if closed:  # billing puts a statement off while the status service lags
            assert not BILLING.get(f"/accounts/{account}/statements/{max(closed)}")["provisional"]


def _check_invoices(installation, expected):
    for account, deductions in expected.deductions.items():
        invoices = sorted(BILLING.get_all("/invoices", account=account), key=lambda row: row["number"])
        days = [(invoice["term_start"], invoice["issued_on"]) for invoice in invoices]
        assert days == [(str(day), str(day)) for day in deductions], account
        assert [Decimal(invoice["total"]) for invoice in invoices] == _invoice_totals(expected, account)
    notes = [(note["account"], Decimal(note["total"])) for note in BILLING.get_all("/credit-notes")]
    assert notes == [(account, Decimal(net) * _WITH_VAT) for account, net in expected.credit_notes.items()]
    assert BILLING.get("/drafts") == BILLING.get("/quarantine") == []


def _check_statements(installation, expected):
    """To save time, the months that have not changed are read again only in January."""
    for account, month in expected.months if installation.now.month == 1 else expected.changed_months:
        closed = expected.months[account, month]
        statement = BILLING.get(f"/accounts/{account}/statements/{month}")
        (shown,) = statement["subscriptions"]
        judged = shown["year"] or shown["quarter"] or shown["uptime"]
        is_under_review = (account, month) in expected.under_review
        assert _pick(shown["uptime"]) == _pick(closed), (account, month)
        if judged_figures(closed)["met"] is not None:
            assert _pick(judged) == _pick(judged_figures(closed)), (account, month)
            assert judged["is_under_review"] == is_under_review, (account, month)
        assert bool(shown["termination"]) == ("may_terminate" in closed), (account, month)
        finders = expected.credit_for, expected.late_credit_in, expected.goodwill_in
        credits = filter(None, (find(account, month) for find in finders))
        listed = [
            (row["total"], row["is_under_review"]) for row in statement["credits"] if row["is_of_month"]
        ]
        wanted = [(str(one.total), one.status == "held") for one in credits]
        assert sorted(listed) == sorted(wanted), (account, month)


def _assert_statement_text(text, expected, account, month):
    closed, is_under_review = expected.months[account, month], (account, month) in expected.under_review
    judged = judged_figures(closed)
    assert f"{_period_words(month)} {closed['uptime_percent']}%" in text
    if judged["met"] is not None:
        verdict = "Met" if judged["met"] else "Missed"
        assert (f"{verdict} Under review" in text) == is_under_review, text
        row = rf"{judged['uptime_percent']}% 99\.9% {_minutes(judged['down_ms'])}( \d+ s)? {verdict}"
        assert re.search(row, text), (row, text)
    assert ("You may terminate" in text) == ("may_terminate" in closed and not is_under_review), text
    assert ("This right is under review" in text) == ("may_terminate" in closed and is_under_review), text
    table = text.partition("Credits Description")[2].partition("Amounts exclude")[0]
    if credit := expected.credit_for(account, month):
        assert _money(credit.total) in table
        assert ("Declined" in table) == (credit.status == "declined"), table
    if goodwill := expected.goodwill_in(account, month):
        assert re.search(f"Goodwill credit.*{APOLOGY} {_money(goodwill.total)}", table), table
    if late := expected.late_credit_in(account, month):
        assert re.search(f"[Ll]ate response.*{_money(late.total)}", table), table
    assert ("No credits for this month" in text) == (not credit and not goodwill and not late), text


def _check_statement_emails(installation, expected):
    for account, month in expected.months:
        subject = f"statement for {_period_words(month)}"
        sent = [
            email for email in installation.emails_to(contact_address(account)) if subject in email.subject
        ]
        assert len(sent) == expected.statements_sent[account, month], (account, month)
        if (account, month) in expected.just_sent:
            assert ("corrected" in sent[-1].subject.lower()) == (len(sent) > 1)
            _assert_statement_text(sent[-1].pdf_text, expected, account, month)
    outdated = BILLING.get_all("/customer-emails/outdated-statements")
    assert {(statement["account"], statement["month"]) for statement in outdated} == expected.outdated


def _check_other_emails(installation, expected):
    for account in CUSTOMERS:
        emails = installation.emails_to(contact_address(account))
        invoices = [email for email in emails if email.subject.startswith("Invoice")]
        assert len(invoices) == len(expected.deductions[account]), account
        for email, total in zip(invoices, _invoice_totals(expected, account), strict=True):
            assert f"Amount: {_money(total)}" in email.text
            assert f"Amount due {_money(total)}" in email.pdf_text
        if net := expected.credit_notes.get(account):
            notes = [email for email in emails if email.subject.startswith("Credit note")]
            assert [_money(Decimal(net) * _WITH_VAT) in email.pdf_text for email in notes] == [True]
        texts = " ".join(email.text for email in emails)
        last_told = dict(re.findall(r"Credit: uptime in ([\w ]+) -.*?Amount: (CHF \S+)", texts))
        assert last_told == {
            _period_words(name): _money(0 if credit.status == "declined" else credit.total)
            for name, credit in expected.credits_of(account).items()
            if "/uptime/" in name and credit.status not in ("held", "withdrawn")
        }
        goodwill = [credit for name, credit in expected.credits_of(account).items() if "/goodwill/" in name]
        told = re.findall(rf"Goodwill credit \({APOLOGY}\).*?Amount: (CHF \S+)", texts)
        assert told == [_money(credit.total) for credit in goodwill], texts
        pdfs = " ".join(email.pdf_text for email in invoices)
        invoiced = re.findall(r"Goodwill credit, [\w ]+ 8\.1% \N{MINUS SIGN}(\S+)", pdfs)
        assert invoiced == [str(one.total) for one in goodwill if one.status == "deducted"], pdfs
    assert SUPPORT.get("/notifications/pending") == []


def _sum_up(months):
    """The report's figures for these `MonthClosed`."""
    verdicts = [judged_figures(month)["met"] for month in months]
    return {
        "measured_ms": sum(map(measured_ms, months)),
        "down_ms": sum(month["down_ms"] for month in months),
        "periods_met": verdicts.count(True),
        "periods_missed": verdicts.count(False),
        "termination_rights": sum("may_terminate" in month for month in months),
    }


def _check_report(installation, expected):
    first, last = min(month for _, month in expected.months), f"{installation.now:%Y-%m}"
    report = STATUS.get("/report", **{"from": first, "to": last})
    rows = {row.get("month") or row["account"]: row for row in report["months"] + report["customers"]}
    for account_or_month in {part for name in expected.months for part in name}:
        names = [name for name in expected.months if account_or_month in name]
        row, sums = rows[account_or_month], _sum_up([expected.months[name] for name in names])
        assert {name: row["uptime"][name] for name in sums} == sums, account_or_month
        missed = [name for name in names if judged_figures(expected.months[name])["met"] is False]
        earned = sum(credit.total for name in missed if (credit := expected.credit_for(*name)))
        earned += sum(credit.total for name in names if (credit := expected.late_credit_in(*name)))
        assert [Decimal(credits["credits"]) for credits in row["credits"]] == [earned], account_or_month
    totals = _part(installation.console().open_page(f"/reports?from={first}&to={last}"), "totals")
    earned, late, given = (
        sum(credit.total for credit in expected.credits_for(cause).values())
        for cause in ("uptime", "response", "goodwill")
    )
    assert f"Credits earned {_money(earned + late)}" in totals
    assert re.findall(r"Goodwill (CHF \S+)", totals) == ([_money(given)] if given else [])


def _check_roll_forward(installation, expected):
    """Each month deducts what its invoices and credit notes did, opens as the month before closed, and keeps
    the figures that it had at earlier stops. The last one closes with the balances of the story's credits."""
    deducted = Counter()
    for deductions in expected.deductions.values():
        for day, amount in deductions.items():
            deducted[month_first(day)] += amount
    for note in BILLING.get_all("/credit-notes"):
        deducted[first_day(note["issued_on"][:7])] += Decimal(expected.credit_notes[note["account"]])
    documents = {one["number"] for path in ("/invoices", "/credit-notes") for one in BILLING.get_all(path)}
    month, today, closing = month_first(local_time(STARTS_AT).date()), installation.now.date(), 0
    paid_out = 0
    while month <= today:
        days = {"from": str(month), "to": str(later(month, 1) - timedelta(days=1))}
        report = BILLING.get("/roll-forward", figure="deducted", **days)
        sums = Counter(
            {name: Decimal(amount) for name, amount in report["currencies"].get("CHF", {}).items()}
        )
        assert (sums["opening"], -sums["deducted"]) == (closing, deducted[month]), month
        assert {row["document"] for row in report["rows"]} <= documents
        closing = sums["opening"] + sum(sums[name] for name in _MOVEMENTS)
        assert closing == sums["closing"] == sums["open"] + sums["held"] + sums["unclaimed"], month
        assert report["is_provisional"] == (month == month_first(today))
        fixed = {name: sums[name] for name in (*_MOVEMENTS, "open", "held", "unclaimed")}
        assert report["is_provisional"] or expected.roll_forwards.setdefault(month, fixed) == fixed, month
        month, paid_out = later(month, 1), paid_out - sums["paid_out"]
    totals = Counter()
    for credit in expected.credits.values():
        totals[credit.status] += credit.total
    approved = totals["open"] + totals["deducted"] + totals["overpaid"] - deducted.total()
    assert [sums[name] for name in ("open", "held", "unclaimed")] == [
        approved,
        totals["held"],
        totals["claimable"],
    ]
    in_service = [account for account, customer in CUSTOMERS.items() if today < customer.ends_on]
    assert paid_out == totals["paid"]
    assert sums["expected"] == sum(
        Decimal(forecast_budget(installation, one).expected_credit) for one in in_service
    )
    if report["currencies"]:
        page = installation.console().open_page(f"/reports/roll-forward?{urlencode(days)}")
        assert _money(abs(closing)) in _part(page, "figure-closing")


def _check_budgets(installation, expected):
    """The API, the console and the portal forecast what the oracle would close the period with."""
    installation.oracle.read_journal()
    today = installation.now.date()
    in_service = [account for account, customer in CUSTOMERS.items() if today < customer.ends_on]
    budgets = {account: forecast_budget(installation, account) for account in in_service}
    shown = {row["account"]: Budget(*map(row.get, Budget._fields)) for row in STATUS.get_all("/budgets")}
    assert shown == budgets
    console = installation.console()
    for account, budget in budgets.items():
        for_staff = _part(console.open_page(f"/customers/{account}"), f"budget-{account}")
        for_customer = _part(installation.portal(account).open_page("/"), f"budget-{account}")
        assert _minutes(budget.allowed_ms) in for_staff
        assert f"of {_minutes(budget.allowed_ms)}" in for_customer
        assert ("SLA breached" in for_staff) == ("Exceeded" in for_customer) == budget.is_missed
        credit, earns = _money(budget.expected_credit), Decimal(budget.expected_credit) > 0
        assert (f"Expected credit: {credit}" in for_staff) == earns, for_staff
        is_doubtful = (
            account,
            f"{today:%Y-%m}",
        ) in expected.under_review or "no measurements" in for_customer
        is_promised = f"Credit expected so far: {credit}" in for_customer
        assert is_promised == (earns and not is_doubtful), for_customer


def _check_public_page(installation, expected):
    """Yerly has the base terms, and only the page's first target."""
    text, budget = page_text(installation.public_page()), forecast_budget(installation, "yerly")
    assert f"As of {installation.now:%-d %b %Y}" in text
    verdicts = re.findall(r"yearly SLA(?:: (\w+))?", text)
    assert verdicts, text[-2_000:]
    assert (verdicts[0] == "breached") == budget.is_missed


def _assert_credit_rows(page, credits, site):
    rows = _rows(page, "credit")
    assert len(rows) == len(credits), rows
    for name, credit in credits.items():
        title = _CREDIT_TITLES.get(name.split("/")[1]) or f"Uptime in {_period_words(name)}"
        words = title, _money(credit.total), _STATUS_WORDS[credit.status][site]
        assert any(all(word in row for word in words) for row in rows), (words, rows)


def _check_console(installation, expected):
    console = installation.console()
    _assert_credit_rows(console.open_page("/credits"), expected.credits, "console")
    is_any_held = any(credit.status == "held" for credit in expected.credits.values())
    assert bool(_rows(console.open_page("/today"), "credits")) == is_any_held
    invoices = _rows(console.open_page("/invoices"), "invoice")
    for account in CUSTOMERS:
        totals = [re.search(r"CHF \S+", row)[0] for row in invoices if account in row.lower()]
        assert totals[::-1] == list(map(_money, _invoice_totals(expected, account)))
        page = console.open_page(f"/customers/{account}")
        for month in _changed_months(expected, account):
            percent = expected.months[account, month]["uptime_percent"]
            assert f"{first_day(month):%b} {percent}%" in _part(page, f"subscription-{account}")


def _changed_months(expected, account):
    changed = (name for name in expected.changed_months if measured_ms(expected.months[name]))
    return [month for owner, month in changed if owner == account]


def _check_portal(installation, expected):
    for account in CUSTOMERS:
        portal = installation.portal(account)
        _assert_credit_rows(portal.open_page("/credits"), expected.credits_of(account), "portal")
        invoices = re.findall(r"CHF (?:0\.00|\S+(?= Payable))", page_text(portal.open_page("/invoices")))
        assert invoices[::-1] == list(map(_money, _invoice_totals(expected, account)))
        for month in _changed_months(expected, account):
            closed, page = expected.months[account, month], portal.open_page(f"/months/{month}")
            judged, text = judged_figures(closed), _part(page, f"subscription-{account}")
            for figures in (closed, judged):
                assert f"{figures['uptime_percent']}%" in _part(page, f"uptime-{account}")
            verdict = {True: "SLA met", False: "SLA breached", None: "Assessed per"}[judged["met"]]
            assert verdict in text
            assert ("Under review" in text) == ((account, month) in expected.under_review), text
            assert ("Right to terminate" in text) == ("may_terminate" in closed)
            if (account, month) not in expected.just_sent:  # or its email has been read
                pdf = portal.get(f"/statements/{month}.pdf").raise_for_status()
                _assert_statement_text(pdf_text(pdf.content), expected, account, month)


def _check_verify(installation, expected):
    """It finds no difference, and leaves out only the probe results that Kafka has deleted for their age."""
    printed = installation.garant("verify --settle 0 --processes 1")
    left_out = printed.partition("Not compared:\n")[2].partition("\n\n")[0].splitlines()
    assert [line for line in left_out if "Kafka keeps probe results" not in line] == []
    replayed = int(re.search(r"(\d+) credits? in the ledger", printed)[1])
    assert replayed >= len(expected.credits_for("uptime"))


CHECKS = (
    _check_invoices,
    _check_statements,
    _check_statement_emails,
    _check_other_emails,
    _check_report,
    _check_budgets,
    _check_roll_forward,
    _check_public_page,
    _check_console,
    _check_portal,
    _check_verify,
)
