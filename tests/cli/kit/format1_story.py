"""What happens in an installation of commit 06bff0f3 before it becomes the fixture."""

from __future__ import annotations

import hmac
import json
import re
import threading
from contextlib import closing
from datetime import date
from email.message import EmailMessage
from email.utils import formatdate, make_msgid
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

from kafka import KafkaProducer

from garant.terms import BUILT_IN
from garant.time import HOUR, MINUTE, format_instant
from shared.calendar import add_months, local_date, month_of
from shared.clock import wall_clock
from tests.cli.kit.format1_release import ZAMMAD_SECRET, OldRelease
from tests.kit.waiting import eventually

_DEMO_MONTH = """
from services.cli.demo import history
from services.cli.main import run
history.INTERVAL_S = 3600
run()
"""
"""With its usual slots of five minutes, each copy of the month would take megabytes."""
_PRINT_TERMS = (
    "import msgspec, shared.terms.model as terms; print(msgspec.json.encode(terms.BUILT_IN).decode())"
)
_JUERG = "Jürg Müller <juerg@mueller.example>"


def _today() -> date:
    return local_date(wall_clock(), BUILT_IN.zone)


def _day(months: int, day: int = 1) -> str:
    return str(add_months(month_of(_today()), months).replace(day=day))


def _from_now(ms: int = 0) -> str:
    return format_instant(wall_clock() + ms)


def sell_subscriptions(old: OldRelease) -> None:
    old.python("-I", "-c", _DEMO_MONTH, "demo", "month")
    for name, price, currency, term, language, targets in (
        ("mueller-cloud", "2400.00", "CHF", "year", "de", ["demo-shop"]),
        ("mueller-site", "6000.00", "CHF", "year", "de", []),
        ("lac-cloud", "199.00", "EUR", "month", "fr", ["demo-shop", "demo-app"]),
        ("ended-cloud", "150.00", "CHF", "month", "it", ["demo-shop"]),
        ("held-cloud", "20000.00", "CHF", "month", "en", ["demo-shop"]),
        ("released-cloud", "18000.00", "CHF", "month", "en", ["demo-shop"]),
    ):
        who = {"account": name.split("-")[0], "subscription": name, "language": language}
        plan = {"price": price, "currency": currency, "term": term, "starts_on": _day(-2)}
        deployment = "cloud" if targets else "on-premises"
        old.post("billing /subscriptions", **who, **plan, deployment=deployment, targets=targets)
    old.post("billing /invoices", through=str(_today()))
    for path, body in (
        ("mueller-site/changes", {"effective_on": _day(-1), "price": "9000.00"}),
        ("mueller-site/changes", {"effective_on": _day(2), "deployment": "cloud", "targets": ["demo-app"]}),
        ("lac-cloud/changes", {"effective_on": _day(0, 15), "price": "149.00"}),
        ("lac-cloud/cancellation", {"ends_on": _day(6)}),
        ("ended-cloud/cancellation", {"ends_on": _day(0)}),
    ):
        old.post(f"billing /subscriptions/{path}", key=f"{path}-{len(body)}".replace("/", "-"), **body)


def add_contacts(old: OldRelease) -> None:
    for contact, account, name, language, more in (
        ("juerg", "mueller", "Jürg Müller", "de", {"subscription": "mueller-cloud"}),
        ("zoe", "mueller", "Zoë Vergessen", "de", {}),
        ("chloe", "lac", "Chloé Dupré", "fr", {"addresses": ["chloe@lac.example", "cd@lac.example"]}),
        ("quiet", "lac", "Luc Muet", "fr", {"letters": False}),
        ("gone", "released", "No Mailbox", "en", {}),
    ):
        body = {"account": account, "name": name, "language": language}
        address = f"{contact}@{account}.example"
        old.request("PUT", f"support /contacts/{contact}", {**body, "addresses": [address], **more})


def subscribe_to_status(old: OldRelease) -> None:
    """Two readers confirm, and one does not."""
    for name, language, choice in (
        ("reader", "en", {}),
        ("lecteur", "fr", {"scope": "some", "component": "app"}),
        ("undecided", "de", {}),
    ):
        address = f"{name}@public.example"
        form = old.url("STATUS", f"/{language}/subscribe/")
        old.http.post(form, data={"email": address, **choice}).raise_for_status()
        email = eventually(lambda address=address: old.inbox(address))[-1]
        if name != "undecided":
            link = re.search(r"/\w\w/confirm/[\w-]+", email.get_body(("plain",)).get_content())
            old.http.post(old.url("STATUS", link[0])).raise_for_status()


def publish_terms_and_maintenance(old: OldRelease) -> None:
    """Support is always open today, so that a ticket can be at risk whenever the fixture is written."""
    printed = old.python("-I", "-c", _PRINT_TERMS)
    today, later = json.loads(printed), json.loads(printed)
    today["outage"]["longer_than_hours"] = 0
    today["support"]["week"] = {day: [["00:00", "24:00"]] for day in today["support"]["week"]}
    later["uptime"] |= {
        "target_percent": "99.9",
        "maintenance": {"excluded": True, "notice_hours": 24},
        "credit": {"rule": "tiers", "tiers": [{"below_percent": "99.9", "percent_of_fee": "10"}]},
    }
    later["outage"]["credit"] = {"rule": "exact"}
    later["support"]["holidays"] = [_day(3), {"date": _day(3, 2), "hours": [["08:00", "12:00"]]}]
    terms = {"type": "TermsPublished"}
    announced = {"type": "MaintenanceAnnounced", "target": "demo-app", "announced_at": _from_now()}
    cancelled = {"type": "MaintenanceCancelled", "target": "demo-app", "at": _from_now()}
    old.publish(
        {**terms, "version": "always-open", "effective_on": str(_today()), "major": False, "terms": today},
        {**terms, "version": "tiers", "effective_on": _day(2), "major": True, "terms": later},
        {**announced, "maintenance": "M-1", **_span(2, 5, "20", 5, "23")},
        {**announced, "maintenance": "M-2", **_span(2, 12, "20", 12, "23")},
        {**cancelled, "maintenance": "M-2"},
        {**cancelled, "maintenance": "never-announced"},
    )
    eventually(lambda: old.inbox("juerg@mueller.example"))


def _span(months: int, first_day: int, first_hour: str, last_day: int, last_hour: str) -> dict[str, str]:
    return {
        "starts_at": f"{_day(months, first_day)}T{first_hour}:00:00.000Z",
        "ends_at": f"{_day(months, last_day)}T{last_hour}:00:00.000Z",
    }


class _Webhook(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(410 if self.path == "/gone" else 204)
        self.end_headers()


def have_an_outage(old: OldRelease) -> None:
    """With two incidents, of which one stays open. One webhook takes the news, the other is gone."""
    with HTTPServer(("127.0.0.1", 0), _Webhook) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        old.post("status /hooks", key="hook-1", url=f"http://127.0.0.1:{server.server_port}/in")
        old.post("status /hooks", url=f"http://127.0.0.1:{server.server_port}/gone", components=["app"])
        old.garant("demo", "break")
        title, text = {"en": "No answer", "fr": "Pas de réponse"}, {"en": "We are looking into it."}
        opened = old.post(
            "status /incidents", key="i-1", title=title, text=text, impact="major", components=["app"]
        )
        incident = f"status /incidents/{opened['incident']}"
        old.post(f"{incident}/updates", text={"de": "Der Speicher läuft über."}, status="identified")
        old.garant("demo", "mend")
        old.post(f"{incident}/resolve", text={"en": "It answers again."})
        old.post("status /incidents", title={"en": "Slow exports"}, text=text, impact="minor")
        eventually(lambda: old.get("billing /subscriptions/demo-app/credits"))
        eventually(lambda: any("Slow" in one["Subject"] for one in old.inbox("reader@public.example")))
        eventually(lambda: not any(one["waiting"] for one in old.get("status /hooks") if not one["stopped"]))
        server.shutdown()


def decide_credits(old: OldRelease) -> None:
    """Credits are released and deducted. Then a correction shortens the long outage, and another adds one."""
    for number, held in enumerate(old.get("billing /held")):
        if held["account"] == "released":
            release = {"release": f"R-{number}", "author": "staff-7", "reason": "It was our fault"}
            old.post("billing /subscriptions/released-cloud/releases", credit=held["credit"], **release)
    old.post("billing /invoices", through=_day(1))
    corrected = {"type": "DowntimeCorrected", "target": "demo-shop", "author": "staff-7", "at": _from_now()}
    old.publish(
        {**corrected, **_span(-1, 11, "00", 11, "20"), "state": "up", "reason": "Our firewall was at fault"},
        {**corrected, **_span(-1, 25, "00", 27, "06"), "state": "down", "reason": "The agents missed it"},
    )
    for name in ("demo-shop", "mueller-cloud", "lac-cloud", "ended-cloud", "held-cloud", "released-cloud"):
        path = f"billing /subscriptions/{name}/credits"
        eventually(lambda path=path: any(_day(-1, 25) in one["credit"] for one in old.get(path)))
    for name, choose, reason in (("ended-cloud", max, "Paid by bank"), ("lac-cloud", min, "Goodwill")):
        path = f"billing /subscriptions/{name}"
        credit = choose(old.get(f"{path}/credits"), key=lambda one: float(one["open"]))
        settlement = {"settlement": f"S-{name}", "credit": credit["credit"], "amount": credit["open"]}
        old.post(f"{path}/settlements", **settlement, reason=reason)


def void_invoices(old: OldRelease) -> None:
    for name, reason, replace in (("demo-shop", "Wrong address", True), ("ended-cloud", "It ended", False)):
        last = old.get(f"billing /subscriptions/{name}/invoices")[-1]
        old.post(f"billing /invoices/{last['number']}/void", reason=reason, replace=replace)


def _email(sender: str, subject: str, text: str, answers: EmailMessage | None = None) -> EmailMessage:
    email = EmailMessage()
    email["From"], email["To"], email["Subject"] = sender, "support@garant.example", subject
    email["Date"], email["Message-ID"] = formatdate(), make_msgid(domain="client.example")
    if answers:
        email["In-Reply-To"] = email["References"] = answers["Message-ID"]
    email.set_content(text)
    return email


def _open_by_email(old: OldRelease, email: EmailMessage) -> str:
    """The ticket's route, once it is acknowledged."""
    before = {one["ticket"] for one in old.get("support /tickets")}
    old.send(email, authenticated=True)
    (ticket,) = eventually(lambda: {one["ticket"] for one in old.get("support /tickets")} - before)
    eventually(lambda: any(one["sent_at"] for one in old.get(f"support /tickets/{ticket}")["letters"]))
    return f"support /tickets/{ticket}"


def write_emails(old: OldRelease) -> None:
    first = _email(_JUERG, "[serious] Export schlägt fehl", "Grüezi, er hält auf Seite 3 an. 日本語 auch.")
    first.add_attachment("Seite 3: Überlauf\n", filename="Überlauf.txt")
    first.add_attachment(bytes(range(256)), "application", "octet-stream", filename="dump.bin")
    ticket = _open_by_email(old, first)
    old.post(f"{ticket}/response", text="Wir prüfen es.")
    old.post(f"{ticket}/kind", kind="account")
    old.post(f"{ticket}/work", minutes=115, entry="1")
    eventually(lambda: any("90" in one["Subject"] for one in old.inbox("juerg@mueller.example")))
    old.post(f"{ticket}/work/corrections", minutes=95, entry="1")
    old.post(f"{ticket}/close")
    for text in ("Es hält wieder an.", "Und die Rechnung fehlt."):
        old.send(_email(_JUERG, "Re: Export schlägt fehl", text, first), authenticated=True)
    messages = eventually(lambda: [one for one in old.get(ticket)["messages"] if "Rechnung" in str(one)])
    old.post(f"support /messages/{messages[0]['message']}/split", severity="limited")

    question = _email("Chloé Dupré <chloe@lac.example>", "Accès refusé", "Ça ne marche plus.")
    ticket = _open_by_email(old, question)
    old.send(question, authenticated=True)
    absent = _email("chloe@lac.example", "Absente", "De retour lundi.")
    absent["Auto-Submitted"] = "auto-replied"
    old.send(absent, authenticated=True)
    old.send(_email("staff@garant.example", "Re: Accès refusé", "Réglé.", question), authenticated=True)
    eventually(lambda: old.get(ticket)["responded_at"])
    old.post(f"{ticket}/kind", kind="bug")
    old.post(f"{ticket}/work", key="work-1", minutes=40)
    old.post(f"{ticket}/close")

    _open_by_email(old, _email("stranger@elsewhere.example", "What does it cost?", "We are ten."))
    ticket = _open_by_email(old, _email("stranger@elsewhere.example", "For Anna", "She asked me to write."))
    old.post(f"{ticket}/assign", account="demo", contact="anna")
    _open_by_email(old, _email("Zoë Vergessen <zoe@mueller.example>", "Mein Konto", "Bitte löschen."))
    old.garant("forget", "zoe")


def sort_quarantine(old: OldRelease) -> None:
    for sender in ("anna@demo.example", "offers@spam.example", "chloe@lac.example"):
        old.send(_email(sender, "Sent on the road", f"This is {sender}."), authenticated=False)
    eventually(lambda: len(old.get("support /quarantine")) == 3)
    released, discarded, _ = (one["message"] for one in old.get("support /quarantine"))
    old.post(f"support /quarantine/{released}/release", contact="anna")
    old.post(f"support /quarantine/{discarded}/discard", reason="Advertising")


def call_ticket_api(old: OldRelease) -> None:
    anna = {"account": "demo", "subscription": "demo-app", "contact": "anna", "severity": "down"}
    for name, age in (("missed", 240 * HOUR), ("late", 216 * HOUR), ("risk", 52 * MINUTE), ("withdrawn", 0)):
        old.post("support /tickets", key=name, ticket=name, subject=name, received_at=_from_now(-age), **anna)
        eventually(lambda name=name: old.get(f"support /tickets/{name}")["due_at"])
    old.post("support /tickets", ticket="uncovered", account="ended", severity="limited", kind="global")
    eventually(lambda: {"missed", "late", "risk"} <= {one["ticket"] for one in old.get("notify /letters")})
    for action in ("late/response", "late/close", "late/reopen", "risk/response"):
        old.post(f"support /tickets/{action}")
    old.post("support /tickets/withdrawn/severity", severity="moderate")
    old.post("support /tickets/withdrawn/withdraw")


def post_from_zammad(old: OldRelease) -> None:
    ticket: dict[str, Any] = {"id": 81, "number": "31081", "title": "Drucker", "organization": "Müller AG"}
    ticket |= {"priority": "3 high", "create_article_sender": "Customer", "created_at": _from_now(-MINUTE)}
    for number, sender, minutes, state in ((1, "Customer", 0, "new"), (2, "Agent", 15, "closed")):
        article = {"id": number, "sender": sender, "type": "email", "accounted_time": minutes}
        ticket |= {"state": state, "updated_at": _from_now(), "tags": ["kind:bug"]}
        body = json.dumps({"ticket": ticket, "article": {**article, "created_at": _from_now()}}).encode()
        signed = {"X-Hub-Signature": "sha1=" + hmac.new(ZAMMAD_SECRET.encode(), body, "sha1").hexdigest()}
        old.http.post(old.url("SUPPORT", "/zammad"), content=body, headers=signed).raise_for_status()


def publish_unreadable_records(old: OldRelease) -> None:
    with closing(KafkaProducer(bootstrap_servers=old.bootstrap, api_version=(2, 5))) as producer:
        producer.send("probe.results", b"\xff not JSON", b"demo-app").get()
        producer.send("ticket.events", b"not JSON", b"demo").get()
        producer.send("ticket.events", b'{"type":"RequestClosed","account":"demo"}', b"demo").get()


def work_without_mail_server(old: OldRelease) -> None:
    """A reply and a quota warning stay unsent."""
    old.stop("mailbox")
    old.post("support /tickets/late/response", text="This reply waits for the mail server.")
    old.post("support /tickets/late/kind", kind="account")
    old.post("support /tickets/late/work", minutes=140)
    eventually(lambda: old.get("notify /letters?state=waiting"))


def work_without_kafka(old: OldRelease) -> None:
    """An event of billing and one of support stay in their outboxes, and results in the agents' folders."""
    old.post("billing /subscriptions/demo-shop/changes", effective_on=_day(3), price="310.00")
    old.post("support /tickets/risk/close")
    for folder in (old.home / "probe").iterdir():
        eventually(lambda folder=folder: sum(one.stat().st_size for one in folder.rglob("*.spool")) > 2_000)


BEFORE_FIRST_CUT = (sell_subscriptions, add_contacts, subscribe_to_status, publish_terms_and_maintenance)
AFTER_FIRST_CUT = (
    *(have_an_outage, decide_credits, void_invoices, write_emails, sort_quarantine, call_ticket_api),
    *(post_from_zammad, publish_unreadable_records),
)
