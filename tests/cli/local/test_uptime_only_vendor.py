"""A vendor that promises only uptime, writes only English and invoices elsewhere goes from an empty
installation to a credit on a statement. No page or email speaks of a feature that it does not use."""

import re
from collections import Counter
from pathlib import Path
from urllib.parse import urldefrag, urlsplit

import lxml.html
import pytest

from garant.client import BILLING, STATUS
from tests.cli.kit.vendors import STAFF_NEVER_READ, UNUSED
from tests.kit.waiting import eventually
from tests.services.console.kit.crawler import find_route
from tests.system.year.installation import STAFF_ADDRESS, contact_address, local_time, running_installation

CUSTOMERS_NEVER_READ = re.compile(rf"{UNUSED}|\btargets\b|\bsystems\b|\.0000", re.I)
SWITCHES = "//*[@id='unused' or @id='profile'] | //form[@action='/language']"
"""Where a vendor gets more features and languages, and where each person chooses their own language."""
NOT_FOLLOWED = re.compile(r"^/(manual|static|terms/new)|/evidence|[./](pdf|csv|xlsx)\b")


def find_words(browser, start, unwanted):
    """Follows every link. Returns the kinds of page that were seen, and their `unwanted` texts."""
    links, kinds, found = [start], Counter(), set()
    for link in links:
        kinds[kind := find_route(link)] += 1
        if kinds[kind] > 3:
            continue
        response = browser.get(link, follow_redirects=True).raise_for_status()
        if "html" not in response.headers["content-type"]:
            continue
        page = lxml.html.fromstring(response.text)
        for element in page.xpath(f"//*[@hidden] | //template | {SWITCHES}"):
            element.drop_tree()
        texts = page.xpath("//text() | //@placeholder | //@title | //@aria-label")
        found |= {(urlsplit(link).path, text.strip()) for text in texts if unwanted.search(text.strip())}
        linked = {urldefrag(one).url for one in page.xpath("//a/@href") if one.startswith("/")}
        links += sorted(one for one in linked - {*links} if not NOT_FOLLOWED.search(one))
    return {*kinds}, sorted(found)


@pytest.mark.scenario
@pytest.mark.needs("cc")
def test_no_screen_speaks_of_a_feature_that_the_vendor_does_not_use(relay, tmp_path, clean_environment):
    clean_environment.chdir(tmp_path)
    starts_at, outages = local_time("2027-05-01 08:00"), {"api": [("2027-05-12 09:00", "2027-05-12 11:00")]}
    with running_installation(
        tmp_path, relay, clean_environment, starts_at, outages, has_mailbox=False
    ) as installation:
        garant, contact = installation.garant, contact_address("fh103")
        region = "--country GB --currency GBP --zone Europe/Zurich --language en --languages en"
        garant(f"settings set --company Larkspur {region}")
        garant("seller issuer other")
        Path("terms.json").write_text(garant("terms template simple --effective-on 2027-05-01"))
        garant("terms publish terms.json --built-in-applied no")
        garant("seller set --name Larkspur --street 'Mill Lane' --postal-code 'LS1 4AP' --town Leeds")
        installation.wait(minutes=1)
        Path("customers.csv").write_text(
            "Subscription,Account,Company,Price,Billing period,Start date,Targets,Contacts\n"
            f"fh103,fh103,Fernhill,500,monthly,2027-05-01,api,{contact}\n"
        )
        imported = garant("subscription import customers.csv --currency GBP")
        assert STAFF_NEVER_READ.findall(imported) == []
        installation.move_to(local_time("2027-05-12 12:00"))
        eventually(lambda: any("Fernhill" in one.text for one in installation.emails_to(STAFF_ADDRESS)))
        installation.move_to(local_time("2027-06-03 09:00"))
        assert eventually(lambda: BILLING.get_all("/credits"))[0]["granted"] == "50.00"

        def read_statement():
            installation.wait(minutes=5)  # it waits for the quiet period
            return "".join(one.pdf_text for one in installation.emails_to(contact))

        assert "GBP 50.00" in eventually(read_statement)

        console, credit = installation.console(), "/credits/fh103/uptime/2027-05"
        assert "Uptime in May" in console.open_page("/invoices/next").text_content()
        for amount, fields in (("30", {"document": "INV-0042"}), ("5", {"reference": "PAY-7"})):
            (form,) = console.open_page(credit).xpath(".//form[.//input[@name='document']]")
            assert console.post(form.action, data=dict(form.form_values())).status_code == 422
            console.submit(form.action, **dict(form.form_values(), amount=amount, **fields))
        for browser, payout in (
            (console, "settled manually: PAY-7"),
            (installation.portal("fh103"), "paid out"),
        ):
            history = " ".join(browser.open_page(credit).text_content().split())
            assert "GBP 30.00 deducted on document INV-0042" in history
            assert f"GBP 5.00 {payout}" in history

        screens, in_console = find_words(installation.console(), "/today", STAFF_NEVER_READ)
        pages, in_portal = find_words(installation.portal("fh103"), "/", CUSTOMERS_NEVER_READ)
        emails = " ".join(text for one in installation.emails_to(contact) for text in one)
        in_sla = re.findall(
            UNUSED, installation._browser("STATUS").open_page("/en/sla/").text_content(), re.I
        )
        assert [*in_console, *in_portal, *in_sla, *CUSTOMERS_NEVER_READ.findall(emails)] == []
        assert screens >= {"/invoices", "/terms", "/people", "/system", "/budgets", "/activity"}
        assert pages >= {"/credits", "/statements", "/months/2027-05"}

        starts = console.open_page("/settings").xpath("//*[@id='unused']//a/@href")
        assert len(starts) == 6
        for link in (*starts, "/tickets", "/tickets/quarantine", "/invoices/next"):
            console.open_page(link)
        for link in ("/tickets", "/invoices"):
            installation.portal("fh103").open_page(link)

        window = {"starts_at": "2027-07-01T20:00:00Z", "ends_at": "2027-07-01T21:00:00Z"}
        texts = {"title": {"de": "Umzug"}, "text": {"de": "Kurz weg"}, "components": ["api"]}
        planned = STATUS.post("/maintenance", window | texts)["maintenance"]
        form = console.open_page(f"/status-page/maintenance/{planned}")
        assert sorted(form.xpath(".//textarea/@name")) == ["text-de", "text-en"]
