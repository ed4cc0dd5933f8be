"""The stories the product is for, told in a cluster: outage to invoice, mail to deadline."""

from __future__ import annotations

import re

import httpx2 as httpx

from garant.events import MaintenanceAnnounced
from garant.events.codec import encode
from garant.time import Instant
from services.sla.checkpoints.store import INTERVAL
from tests.deploy.cluster.installed import DEMO, SUMMARY, HelmRelease

PUBLISH = (
    "import sys; from cli.publish import publish_lines as p; p([sys.argv[1].encode()] * int(sys.argv[2]))"
)
LONG_AGO = Instant(0)


def test_an_outage_is_on_the_page_deducted_from_the_next_invoice_and_proven(trial: HelmRelease) -> None:
    trial.until(lambda: trial.shown() == "operational", "the page says that the demonstration is up")
    broken = trial.garant("demo", "break").out
    since = re.search(r"demo-app has been down since (\S+)", broken)
    assert since, broken
    trial.until(lambda: trial.shown() == "major_outage", "the page says that it is down")
    with trial.kube.port_forward("service/garant-status", 28087) as url:
        assert "major_outage" in httpx.get(url + SUMMARY, timeout=60, trust_env=False).text
        page = httpx.get(url + "/en/", timeout=60, trust_env=False, follow_redirects=True)
        assert page.status_code == 200
        assert "<html" in page.text
    mended = trial.garant("demo", "mend").out
    assert "demo-app has been up since" in mended, mended
    trial.until(lambda: trial.shown() == "operational", "the page says that it is up again")
    credit = f"demo-app/outage/{since[1]}"

    def deducted() -> bool:
        invoice = trial.garant("invoice", "next", "demo-app").out
        return "deduction" in invoice and credit in invoice

    trial.until(deducted, f"{credit} is deducted from the next invoice")
    assert "replay agrees" in trial.garant("explain", credit, within_s=300).out

    # A journal this long gets checkpoints, from a second process within the pod's limits.
    filler = MaintenanceAnnounced("unused", "M-1", LONG_AGO, LONG_AGO, LONG_AGO)
    trial.kube.python(DEMO, PUBLISH, encode(filler).decode(), str(INTERVAL))
    trial.until(
        lambda: "replay agrees, from" in trial.garant("explain", credit).out,
        f"{credit} is explained from a checkpoint",
    )


def test_a_mail_is_acknowledged_with_its_deadline_and_work_on_it_leads_to_a_warning(
    trial: HelmRelease,
) -> None:
    said = trial.garant("demo", "write", "[serious] The export fails", "--text", "It stops at page 3.").out
    assert "First response by" in said, said
    ticket = re.search(r"T-\d{6}", said)
    assert ticket, said
    assert ticket[0] in trial.garant("ticket", "worklist").out
    trial.garant("ticket", "respond", ticket[0], "--text", "Page 3 has a picture we cannot read.")
    trial.garant("ticket", "classify", ticket[0], "account")
    assert "logged: 165 min" in trial.garant("ticket", "log", ticket[0], "165").out

    def warned() -> bool:
        return "quota" in trial.garant("outbox", "pending").out

    trial.until(warned, "the warning to the customer waits its quarter of an hour for corrections")
