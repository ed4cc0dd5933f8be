"""What happens to a vendor from November 2026 to January 2028, under the terms in terms.yaml.

To extend the story, add a `Stop` to `STOPS`. Work out its credits by hand: the oracle reads the journal, so
only these amounts show that the journal has what really happened.
"""

import re
import shlex
from collections.abc import Callable, Mapping, Sequence
from datetime import date
from pathlib import Path
from typing import NamedTuple

from cli.local.ports import HOST, free_port, port_taken
from garant.client import BILLING, STATUS, SUPPORT, send_request
from tests.kit.waiting import eventually
from tests.services.probe.kit.receiver import alert_call
from tests.system.oracle.clock import parse
from tests.system.year.installation import STAFF_ADDRESS, contact_address, page_text, pdf_text, to_ms


class Customer(NamedTuple):
    """An account with one subscription, which has the account's id. It is billed and judged by `period`."""

    period: str
    price: int
    targets: Sequence[str]
    plan: str = ""
    starts_on: date = date(2026, 11, 1)
    ends_on: date = date.max
    product: str = ""


class Stop(NamedTuple):
    """The clock moves to `at`, people do `action`, and then everything is compared."""

    at: str
    action: Callable | None = None
    credits: Mapping[str, str] = {}
    """The total and the status of each credit that has changed since the last stop. Goodwill is named by the
    month in which it was given, because its id is a hash, and a late response by the month it was due."""
    credit_notes: Mapping[str, str] = {}
    """The amount before VAT of each new credit note, by account."""
    under_review: Sequence[str] = ()
    """All months whose verdict is under review at this stop."""
    outdated: Sequence[str] = ()
    """All months whose statement waits for a correction. A month leaves this list by being sent."""
    valid_again: Sequence[str] = ()
    """The months that leave that list without being sent, because their change was undone."""
    awaiting_usage: Sequence[str] = ()
    """All closed months whose statement is not sent yet, because it waits for a usage fee."""
    check: Callable | None = None
    """Asserts what is special about this stop."""


STARTS_AT = "2026-11-01 08:00"
CUSTOMERS = {
    "moser": Customer("month", 1_000, ["shop"], "monthly"),
    "quadri": Customer("quarter", 6_000, ["shop"], "quarterly"),
    "yerly": Customer("year", 24_000, ["shop"], starts_on=date(2026, 1, 1)),
    "lang": Customer("month", 60_000, ["api"], "monthly", ends_on=date(2027, 9, 1)),
    "ulmer": Customer(
        "month", 0, ["gateway", "dashboard"], "metered", ends_on=date(2027, 7, 1), product="Alpenpost"
    ),
}
OUTAGES = {
    "shop": [
        ("2026-11-17 10:00", "2026-11-17 10:20"),
        ("2026-12-31 22:00", "2027-01-01 04:00"),
        ("2027-06-22 00:00", "2027-06-22 23:00"),
        ("2027-09-14 08:00", "2027-09-14 17:00"),
        ("2027-10-30 23:00", "2027-10-31 06:00"),  # eight hours, because summer time ends
    ],
    "api": [("2027-07-12 06:00", "2027-07-12 16:00")],
    "gateway": [
        ("2026-11-09 10:00", "2026-11-09 10:30"),
        ("2026-12-06 10:00", "2026-12-06 12:00"),
        ("2027-02-10 08:00", "2027-02-10 16:00"),
    ],
    "dashboard": [("2026-11-20 10:00", "2026-11-20 10:30"), ("2026-12-07 22:00", "2026-12-08 04:00")],
}
APOLOGY = "Sorry for the night"
_PRIVATE_CAUSE = "Your own load test"
_PUBLIC_CAUSE = "A flooded data centre"
_DECLINE_REASON = "An invoice is overdue"
_USAGE_IS_MISSING = "Usage fees that are missing for credits"
_INCIDENT = "Orders are failing"
_REPLY = "A full disk had stopped the shop."
_TICKETS = {
    "moser": ("T-000001", "down", "Late"),
    "lang": ("T-000002", "moderate", "On time"),
    "quadri": ("T-000003", "down", "On time"),
}
"""The id, the severity and the verdict of each ticket from the shop's outage in November 2026."""
_AUTHOR = "ottilie"
"""The member of staff who excludes, declines and gives goodwill."""
_GIVE_GOODWILL = (
    f"credit give --target shop --at 2026-12-31T22:00:00Z --percent 5 --key new-year --reason '{APOLOGY}' "
    f"--by {_AUTHOR}"
)


def _commands(*commands):
    """The action that runs these commands of `garant`."""
    return lambda installation: [installation.garant(command) for command in commands]


def _each(*steps):
    """The action or the check that consists of these."""
    return lambda installation: [step(installation) for step in steps]


def _move_in(installation):
    garant, terms = installation.garant, shlex.quote(str(Path(__file__).with_name("terms.yaml")))
    address = "--street Seeweg --number 7 --postal-code 3000 --town Bern --country CH"
    garant("settings set --company Alpenblick --country CH --currency CHF --zone Europe/Zurich --language en")
    garant(f"terms publish {terms} --built-in-applied no")
    garant(
        f"seller set --name Alpenblick {address} --vat-number CHE-107.787.577 --iban CH4431999123000889012"
    )
    for account, customer in CUSTOMERS.items():
        email = contact_address(account)
        garant(f"customer put {account} --name {account.title()} {address} --email {email} --language en")
        garant(f"contact put {account} --account {account} --address {email} --language en --notifications")
        sold = [
            ("plan", customer.plan),
            ("product", customer.product),
            *(("target", one) for one in customer.targets),
        ]
        options = " ".join(f"--{name} {value}" for name, value in sold if value)
        garant(
            f"subscription start {account} --account {account} {options} "
            f"--price {customer.price} --currency CHF --term {customer.period} --language en "
            f"--starts-on {customer.starts_on} --invoice-from {installation.now.date()} "
            "--allow-unknown-targets"
        )


def _ticket_of(account):
    return SUPPORT.get(f"/tickets/{_TICKETS[account][0]}")


def _acknowledgement(installation, account):
    emails = installation.emails_to(contact_address(account))
    return "".join(one.text for one in emails if f"opened ticket {_TICKETS[account][0]}" in one.text)


def _write_during_outage(installation, account):
    """Support forgets the outage when the clock jumps, so the email waits for the next report."""
    portal = installation.portal("moser")
    eventually(lambda: "We are aware of an outage" in page_text(portal.open_page("/tickets/new")))
    installation.write_to_support(account, f"Trouble at {account.title()}")
    eventually(lambda: _acknowledgement(installation, account))


def _answer_tickets_of_incident(installation):
    """Moser writes before the incident is opened, and Quadri afterwards. Lang does not use the shop."""
    _write_during_outage(installation, "moser")
    _write_during_outage(installation, "lang")
    installation.garant(f"incident open --title '{_INCIDENT}' --text 'We are on it.' --component shop")
    incident = eventually(lambda: _ticket_of("moser")["incident"])["incident"]
    installation.wait(minutes=10)
    _write_during_outage(installation, "quadri")
    installation.wait(minutes=51)
    installation.garant(f"incident resolve {incident} --text 'The shop is back.'")
    console, path = installation.console(), f"/status-page/incidents/{incident}"
    (section,) = eventually(lambda: console.open_page(path).xpath(".//*[@id='tickets']"))
    listed = section.xpath(".//li/@id")
    assert listed == [f"ticket-{_TICKETS[account][0]}" for account in ("moser", "quadri")]
    console.send_form(section, "Send and close", {"Reply to the ticked tickets": _REPLY})
    SUPPORT.post(f"/tickets/{_TICKETS['lang'][0]}/response", {"text": "The API was not affected."})


def _claim_in_portal_and_give_goodwill(installation):
    installation.portal("quadri").press("/credits/quadri/uptime/2026-Q4", "Claim")
    assert "given: 3" in installation.garant(_GIVE_GOODWILL)


def _claim_before_the_close(installation):
    portal = installation.portal("ulmer")
    eventually(lambda: "you must claim it by 18 December 2026" in page_text(portal.open_page("/")))
    portal.press("/", "Claim now")


def _give_own_terms(installation):
    console = installation.console()
    (link,) = console.open_page("/customers/ulmer").xpath(".//a[contains(., 'Custom terms')]/@href")
    typed = {
        "Credits are given": "within_months",
        "Calendar months to claim": "2",
        "That time runs from": "",  # the end of the period
        "Effective date": "2027-02-01",
    }
    console.send_form(console.send_form(console.open_page(link), "Review changes", typed), "Publish")


def _withdraw_exclusion_for_all(installation):
    (exclusion,) = (one for one in STATUS.get("/targets/shop")["exclusions"] if one["cause"] == _PUBLIC_CAUSE)
    installation.garant(f"target withdraw-exclusion shop {exclusion['exclusion']} --by {_AUTHOR}")


def _wait_for_state(installation, target, state):
    """Waits until a change to `state` is measured that is younger than the clock's last move."""
    recently = to_ms(installation.now) - 10 * 60_000

    def has_state():
        shown = STATUS.get(f"/targets/{target}")
        return shown["state"] == state and parse(shown["reported_at"]) > recently

    eventually(has_state)


def _cover_today(installation, target):
    """Moser has the target for a day, so its unmeasured time is too short to hold a credit."""
    today = installation.now.date()
    change = "subscription change --allow-unknown-targets moser"
    installation.garant(f"{change} {today} --target shop --target {target}")
    installation.garant(f"{change} {today.replace(day=today.day + 1)} --target shop")


def _raise_false_alarm(installation):
    """A monitor that is not trusted reports a target as down for two hours."""
    setup = installation.garant("location add office --monitor json --not-trusted --silent-after 0")
    address = re.search(r"http://\S+:(\d+)/receiver/monitor/[\w-]+", setup)
    installation.garant("target add vpn --location office --interval 1")
    _cover_today(installation, "vpn")
    eventually(lambda: port_taken(int(address[1])))  # the receiver starts with the first location

    def report(state):
        eventually(lambda: send_request("POST", address[0], {"name": "vpn", "state": state}).status == 200)
        _wait_for_state(installation, "vpn", state)

    report("down")
    installation.wait(hours=2)
    _wait_for_state(installation, "vpn", "down")
    report("up")


def _correct_false_alarm(installation):
    installation.garant(
        "target correct vpn up --from 2027-03-09T23:00:00Z --until 2027-03-10T23:00:00Z "
        "--reason 'false alarm' --yes"
    )
    installation.garant("target remove vpn --yes")


def _lose_end_of_outage(installation):
    """A trusted Alertmanager fires again after a resolve, and is then silenced."""
    setup = installation.garant("location add main --monitor alertmanager --trusted --repeats-every 30")
    address, began = re.search(r"http://\S+/receiver/monitor/[\w-]+", setup)[0], to_ms(installation.now)
    installation.garant("target add mail --location main --interval 1")
    _cover_today(installation, "mail")
    for call in (alert_call(began, end, ["mail"]) for end in (None, began + 1, None)):
        eventually(lambda call=call: send_request("POST", address, call).status == 200)
    _wait_for_state(installation, "mail", "down")
    installation.wait(hours=1)
    _wait_for_state(installation, "mail", "down")
    installation.wait(hours=1)
    eventually(lambda: STATUS.get("/unconfirmed-outages"))
    installation.console().press("/locations/main", "This outage is over")
    _wait_for_state(installation, "mail", "up")


def _remove_target_that_is_down(installation):
    """Garant's agent finds a port closed for 45 minutes, within one hour: a full hour would publish them."""
    installation.garant(f"target add legacy {HOST} --check tcp:{free_port()} --interval 1")
    _cover_today(installation, "legacy")
    _wait_for_state(installation, "legacy", "down")
    installation.wait(minutes=45)
    _wait_for_state(installation, "legacy", "down")
    installation.garant("target remove legacy --yes")
    installation.hurry_until(lambda: not STATUS.get("/accounts/moser/budgets")[0]["down_targets"])
    installation.wait(minutes=90)  # for so long, a budget expects the measuring to resume


def _send_correction_in_console(installation):
    installation.console().press("/statements", "Send corrected statement")


def _assert_each_target_is_shown(installation, month, **percents):
    for text in _read_month(installation, "ulmer", month):
        assert CUSTOMERS["ulmer"].product in text
        assert "Each component is assessed on its own" in text
        for target, percent in percents.items():
            assert re.search(f"{target} [^%]*{percent}%", text), text


def _check_separate_outages(installation):
    _assert_each_target_is_shown(installation, "2026-11", gateway="99.930", dashboard="99.930")


def _check_tickets_of_incident(installation):
    link = f"/incidents/{_ticket_of('moser')['incident']['incident']}"
    for account, (_, severity, _) in _TICKETS.items():
        ticket, told = _ticket_of(account), _acknowledgement(installation, account)
        is_affected = "shop" in CUSTOMERS[account].targets
        state = ("global", "closed") if is_affected else ("unclassified", "open")
        assert (ticket["severity"], ticket["kind"], ticket["status"]) == (severity, *state)
        assert bool(re.search("has affected shop since [^.]* 10:00", told)) == is_affected, told
        assert (link in told) == (account == "quadri"), told
        replies = [one for one in installation.emails_to(contact_address(account)) if _REPLY in one.text]
        assert len(replies) == is_affected, account
        thread = installation.portal(account).open_page(f"/tickets/{ticket['ticket']}")
        assert (_REPLY in page_text(thread)) == is_affected, account


def _check_response_times(installation):
    for account, (_, _, verdict) in _TICKETS.items():
        for text in _read_month(installation, account, "2026-11"):
            assert re.search(f"Response times.*Trouble at {account.title()}.* {verdict} (?!resp)", text), text
            assert f"{int(verdict == 'On time')} of 1" in text
    report = STATUS.get("/report", **{"from": "2026-11", "to": "2026-11"})["total"]["responses_by_severity"]
    counted = {severity: (one["in_time"], one["late"]) for severity, one in report.items()}
    assert counted == {"down": (1, 1), "moderate": (1, 0)}
    totals = page_text(installation.console().open_page("/reports?from=2026-11&to=2026-11"))
    assert "Responses on time 66.6%" in totals
    assert "CHF 50.00 for late responses" in totals


def _check_early_claim(installation):
    for text in _read_month(installation, "ulmer", "2026-12"):
        assert "We received your claim for December 2026 on 10 December 2026" in text
    assert "before there was a credit" in page_text(installation.console().open_page("/customers/ulmer"))


def _check_staff_know_of_missing_usage(installation):
    assert BILLING.get("/missing-usage") == [
        {"account": "ulmer", "subscription": "ulmer", "month": "2026-12"}
    ]
    assert _USAGE_IS_MISSING in page_text(installation.console().open_page("/today"))
    _assert_each_target_is_shown(installation, "2026-12", gateway="99.731", dashboard="99.193")


def _late_usage():
    """The states of targets are late, too, because they are reported only when the clock moves."""
    facts = [one for one in STATUS.get("/accounts/ulmer/late-facts") if one["kind"] != "state"]
    return [(one["detail"], one["credit_before"], one["credit_after"]) for one in facts]


def _check_first_usage(installation):
    today = page_text(installation.console().open_page("/today"))
    assert _USAGE_IS_MISSING not in today
    assert "No invoice from Garant can deduct the credit" in today
    assert _late_usage() == []
    emails = installation.emails_to(contact_address("ulmer"))
    (email,) = (one for one in emails if "Credit: uptime in December" in one.text)
    assert CUSTOMERS["ulmer"].product in email.text


def _check_lowered_usage(installation):
    assert _late_usage() == [("usage", "300.00", "250.00")]


def _check_only_ulmer_hears_of_terms(installation):
    emails = [
        (account, one) for account in CUSTOMERS for one in installation.emails_to(contact_address(account))
    ]
    assert [account for account, email in emails if "terms of service" in email.subject] == ["ulmer"]
    assert "ulmer" not in page_text(installation.public_page("/en/sla/")).lower()


def _check_deadline_in_months(installation):
    assert "claim it by 30 Apr 2027" in page_text(
        installation.portal("ulmer").open_page("/credits/ulmer/uptime/2027-02")
    )


def _check_gap_of_the_year(installation):
    emails = installation.emails_to(contact_address("yerly"))
    (statement,) = (email for email in emails if "statement for December" in email.subject)
    assert "304 days" in statement.pdf_text  # from January to October


def _check_allowance_of_the_year(installation):
    """Four hours are far more than January's share of the allowance, but less than the year's 525 minutes."""
    assert "4 h 45 min left of 8 h 45 min" in page_text(installation.portal("yerly").open_page("/"))
    assert "breached" not in page_text(installation.public_page())


def _check_staff_know_of_correction(installation):
    assert installation.console().open_page("/today").xpath(".//a[@href='/statements']")
    assert any("/statements" in email.text for email in installation.emails_to(STAFF_ADDRESS))


def _check_downtime_until_removal(installation):
    """The clock has moved on by two hours since the removal."""
    (budget,) = STATUS.get("/accounts/moser/budgets")
    assert 45 <= budget["used_ms"] / 60_000 < 59
    assert budget["down_targets"] == []


def _read_month(installation, account, month):
    """The words of the portal's page and of the statement for a month."""
    portal = installation.portal(account)
    statement = portal.get(f"/statements/{month}.pdf").raise_for_status()
    return page_text(portal.open_page(f"/months/{month}")), pdf_text(statement.content)


def _check_secrets_are_kept(installation):
    """No customer reads the author's name, and only Moser reads the cause of Moser's exclusion."""
    for account in CUSTOMERS:
        portal = installation.portal(account)
        credits = portal.open_page("/credits").xpath(".//a[starts-with(@href, '/credits/')]/@href")
        pages = [portal.get(path).raise_for_status().text for path in ("/", "/credits", *credits)]
        emails = map(" ".join, installation.emails_to(contact_address(account)))
        text = " ".join([*pages, *emails, *_read_month(installation, account, "2027-06")])
        assert _AUTHOR not in text.lower(), account
        assert (_PRIVATE_CAUSE in text) == (account == "moser"), account


def _assert_exclusion_is_shown(installation, account, cause, excluded, cost):
    for text in _read_month(installation, account, "2027-06"):
        outages = text.partition(" Outages ")[2].partition(" Excluded downtime ")[0]
        assert re.search(r"22 Jun 2027, 00:00.* 23:00.* 23 h", outages), text
        assert f"Excluded: {excluded}" in outages
        assert f"Cause: {cause}" in text
        assert "earns a credit of CHF {}. Without exclusions it would be CHF {}.".format(*cost) in text


def _assert_outage_is_public(installation, is_excluded):
    text = page_text(installation.public_page("/en/history/2027-06/"))
    assert "shop was down for 23 hours" in text
    assert ("Excluded from the SLA (10 hours)" in text) == (_PUBLIC_CAUSE in text) == is_excluded, text
    assert _PRIVATE_CAUSE not in text
    assert _AUTHOR not in text.lower()


def _check_exclusion_for_moser(installation):
    _assert_exclusion_is_shown(installation, "moser", _PRIVATE_CAUSE, "23 h", ("100.00", "250.00"))
    _assert_outage_is_public(installation, is_excluded=False)
    _check_secrets_are_kept(installation)


def _check_exclusion_for_all(installation):
    _assert_exclusion_is_shown(installation, "quadri", _PUBLIC_CAUSE, "10 h", ("600.00", "1,500.00"))
    _assert_outage_is_public(installation, is_excluded=True)
    _check_secrets_are_kept(installation)


def _check_decline(installation):
    page, emails = "/credits/quadri/uptime/2027-Q2", installation.emails_to(contact_address("quadri"))
    note = f"We have declined CHF 1,500.00. Reason: {_DECLINE_REASON}"
    assert note in page_text(installation.portal("quadri").open_page(page))
    assert f"Declined ({_DECLINE_REASON})" in _read_month(installation, "quadri", "2027-06")[1]
    (email,) = (email for email in emails if "our decision on your credit" in email.subject)
    assert f"Declined: CHF 1,500.00 Reason: {_DECLINE_REASON}" in email.text
    assert _AUTHOR in page_text(installation.console().open_page(page)).lower()
    _check_secrets_are_kept(installation)


def _check_invoices_of_august(installation):
    """Lang's last invoice mentions the held credit, and Quadri's deducts nothing of the declined one."""
    lang, quadri = (
        [one for one in installation.emails_to(contact_address(account)) if one.subject.startswith("Invoice")]
        for account in ("lang", "quadri")
    )
    assert "CHF 15,000.00 is under review and will be settled separately" in lang[-1].pdf_text
    assert "Amount due CHF 6,486.00" in quadri[-1].pdf_text  # 6,000 and 8.1 % VAT
    _check_decline(installation)


STOPS = [
    Stop("2026-11-01 09:00", _move_in),
    # The shop is down, so its customers' tickets are due in an hour. One reply comes after 51 minutes for
    # Quadri, and after 61 for Moser, who earns 5 % of 1,000. Lang waits as long, but has a business day.
    Stop(
        "2026-11-17 10:01",
        _answer_tickets_of_incident,
        credits={"moser/response/2026-11": "50.00 open"},
        check=_check_tickets_of_incident,
    ),
    # Each of Ulmer's targets was down for 30 minutes. Added up, they would miss the promise with 99.861 %.
    Stop(
        "2026-12-01 07:00",
        _commands("usage set ulmer 2026-11 2000"),
        credits={"moser/response/2026-11": "50.00 deducted"},
        check=_each(_check_separate_outages, _check_response_times),
    ),
    # Ulmer's last outage ended on 8 December, so the ten days for a claim end before the month does.
    Stop("2026-12-10 09:00", _claim_before_the_close, check=_check_early_claim),
    # Two hours of the outage across New Year. Yerly's credit is held, because ten months were not measured.
    # Ulmer pays only for usage, and earns nothing until December's amount is known.
    Stop(
        "2027-01-01 07:00",
        credits={
            "moser/uptime/2026-12": "100.00 deducted",
            "quadri/uptime/2026-Q4": "400.00 claimable",
            "yerly/uptime/2026": "2400.00 held",
        },
        under_review=["yerly/2026-12"],
        awaiting_usage=["ulmer/2026-12"],
        check=_each(_check_gap_of_the_year, _check_staff_know_of_missing_usage),
    ),
    # After ten days, Ulmer's statement goes out without the usage.
    Stop("2027-01-11 07:00", under_review=["yerly/2026-12"]),
    # The shop's customers get 5 % of a month's fee as goodwill: of 1,000, of 6,000 / 3 and of 24,000 / 12.
    # The dashboard's six hours earn Ulmer 10 % of the usage. With the gateway's two, it would be 25 %.
    Stop(
        "2027-01-20 09:00",
        _each(_claim_in_portal_and_give_goodwill, _commands("usage set ulmer 2026-12 3000")),
        credits={
            "ulmer/uptime/2026-12": "300.00 open",
            "quadri/uptime/2026-Q4": "400.00 open",
            "moser/goodwill/2027-01": "50.00 open",
            "quadri/goodwill/2027-01": "100.00 open",
            "yerly/goodwill/2027-01": "100.00 open",
        },
        under_review=["yerly/2026-12"],
        outdated=["ulmer/2026-12"],
        check=_each(_check_allowance_of_the_year, _check_first_usage),
    ),
    Stop(
        "2027-01-25 09:00",
        _each(_commands("usage set ulmer 2026-12 2500"), _give_own_terms),
        credits={"ulmer/uptime/2026-12": "250.00 open"},
        under_review=["yerly/2026-12"],
        outdated=["ulmer/2026-12"],
        check=_each(_check_lowered_usage, _check_only_ulmer_hears_of_terms),
    ),
    # The other four hours give Moser the right to terminate.
    Stop(
        "2027-02-01 07:00",
        _commands(
            "credit release yerly/uptime/2026 --key gap --reason 'our own gap'",
            "credit settle ulmer/uptime/2026-12 250 --key bank --reason 'by bank transfer'",
        ),
        credits={
            "ulmer/uptime/2026-12": "250.00 paid",
            "moser/uptime/2027-01": "100.00 deducted",
            "quadri/uptime/2026-Q4": "400.00 deducted",
            "yerly/uptime/2026": "2400.00 open",
            "moser/goodwill/2027-01": "50.00 deducted",
            "quadri/goodwill/2027-01": "100.00 deducted",
        },
        outdated=["ulmer/2026-12", "yerly/2026-12"],
        check=_check_staff_know_of_correction,
    ),
    # The same command gives no more goodwill. The gateway's eight hours leave 98.8 % and earn 25 %, which
    # Ulmer's own terms let it claim until the end of April.
    Stop(
        "2027-03-01 07:00",
        _commands("customer corrections send", _GIVE_GOODWILL, "usage set ulmer 2027-02 1600"),
        credits={"ulmer/uptime/2027-02": "400.00 claimable"},
        check=_each(_check_deadline_in_months, _check_only_ulmer_hears_of_terms),
    ),
    # Together with January, a false alarm would give Moser that right again.
    Stop("2027-03-10 09:00", _raise_false_alarm, under_review=["moser/2027-03"]),
    Stop(
        "2027-04-01 07:00",
        credits={"moser/uptime/2027-03": "100.00 held", "quadri/uptime/2027-Q1": "600.00 claimable"},
        under_review=["moser/2027-03"],
    ),
    Stop(
        "2027-04-02 09:00",
        _correct_false_alarm,
        credits={"moser/uptime/2027-03": "0.00 withdrawn"},
        outdated=["moser/2027-03"],
    ),
    Stop(
        "2027-05-01 07:00",
        _send_correction_in_console,
        credits={"quadri/uptime/2027-Q1": "600.00 expired", "ulmer/uptime/2027-02": "400.00 expired"},
    ),
    Stop("2027-05-12 09:00", _lose_end_of_outage, under_review=["moser/2027-05"]),
    Stop("2027-06-01 07:00", credits={"moser/uptime/2027-05": "100.00 held"}, under_review=["moser/2027-05"]),
    Stop(
        "2027-06-02 09:00",
        _commands(
            "target correct mail up --from 2027-05-11T22:00:00Z --until 2027-05-12T22:00:00Z "
            "--reason 'a late copy of the alert' --yes",
            "target remove mail --yes",
            f"subscription cancel ulmer {CUSTOMERS['ulmer'].ends_on}",
        ),
        credits={"moser/uptime/2027-05": "0.00 withdrawn"},
        outdated=["moser/2027-05"],
    ),
    Stop(
        "2027-06-15 10:01",
        _remove_target_that_is_down,
        outdated=["moser/2027-05"],
        check=_check_downtime_until_removal,
    ),
    # The shop was down for 23 hours, which are excluded for Moser alone. The removed target's 45 minutes
    # still count, and leave 99.89 % of the 674 measured hours. That earns 10 % of the fee instead of 25 %.
    # Quadri has 98.9 % of 2,184 hours, and earns 25 % of 6,000.
    Stop(
        "2027-07-01 07:00",
        _commands(
            f"subscription cancel lang {CUSTOMERS['lang'].ends_on}",
            "customer corrections send",
            "target exclude shop --from 2027-06-21T22:00:00Z --until 2027-06-22T21:00:00Z "
            f"--subscription moser --reason '{_PRIVATE_CAUSE}' --by {_AUTHOR}",
        ),
        credits={"moser/uptime/2027-06": "100.00 deducted", "quadri/uptime/2027-Q2": "1500.00 claimable"},
        check=_check_exclusion_for_moser,
    ),
    # The first ten hours are excluded for all. The other 13 leave Quadri 99.4 % of 2,174 hours, and 10 %.
    Stop(
        "2027-07-02 09:00",
        _commands(
            "credit claim quadri/uptime/2027-Q2 --key call",
            "target exclude shop --from 2027-06-21T22:00:00Z --until 2027-06-22T08:00:00Z "
            f"--reason '{_PUBLIC_CAUSE}' --by {_AUTHOR}",
        ),
        credits={"quadri/uptime/2027-Q2": "600.00 open"},
        outdated=["quadri/2027-06", "yerly/2027-06"],
        check=_check_exclusion_for_all,
    ),
    Stop(
        "2027-07-05 09:00",
        _withdraw_exclusion_for_all,
        credits={"quadri/uptime/2027-Q2": "1500.00 open"},
        valid_again=["quadri/2027-06", "yerly/2027-06"],
        check=_check_exclusion_for_moser,
    ),
    Stop(
        "2027-07-08 09:00",
        _commands(f"credit decline quadri/uptime/2027-Q2 --reason '{_DECLINE_REASON}' --by {_AUTHOR}"),
        credits={"quadri/uptime/2027-Q2": "1500.00 declined"},
        outdated=["quadri/2027-06"],
        check=_check_decline,
    ),
    # The daily limit holds Lang's credit over the last invoice. The terms forfeit what is left at the end.
    Stop(
        "2027-08-01 07:00",
        _commands("customer corrections send"),
        credits={"lang/uptime/2027-07": "15000.00 held"},
        check=_check_invoices_of_august,
    ),
    Stop("2027-09-01 07:00"),
    Stop(
        "2027-10-01 07:00",
        _commands("credit release lang/uptime/2027-07 --key limit --reason 'the outage was real'"),
        credits={
            "lang/uptime/2027-07": "15000.00 deducted",
            "moser/uptime/2027-09": "250.00 deducted",
            "quadri/uptime/2027-Q3": "600.00 claimable",
        },
        credit_notes={"lang": "15000.00"},
        outdated=["lang/2027-07", "lang/2027-08"],  # both list the credit as not yet approved
    ),
    # September's outage ended three hours earlier, so Moser's invoice deducted 150 too much.
    Stop(
        "2027-10-05 09:00",
        _commands(
            "target correct shop up --from 2027-09-14T12:00:00Z --until 2027-09-14T15:00:00Z "
            "--reason 'it had recovered' --yes",
            "credit claim quadri/uptime/2027-Q3 --key letter",
        ),
        credits={"moser/uptime/2027-09": "100.00 overpaid", "quadri/uptime/2027-Q3": "600.00 open"},
        outdated=["lang/2027-07", "lang/2027-08", "moser/2027-09", "yerly/2027-09"],
    ),
    Stop(
        "2027-11-01 07:00",
        _commands("customer corrections send"),
        credits={
            "moser/uptime/2027-09": "100.00 deducted",
            "moser/uptime/2027-10": "250.00 deducted",
            "quadri/uptime/2027-Q3": "600.00 deducted",
        },
    ),
    Stop("2027-12-01 07:00"),
    Stop(
        "2028-01-01 07:00",
        credits={
            "quadri/uptime/2027-Q4": "600.00 claimable",
            "yerly/uptime/2026": "2400.00 deducted",
            "yerly/uptime/2027": "2400.00 deducted",
            "yerly/goodwill/2027-01": "100.00 deducted",
        },
    ),
]
