"""The actions of staff and customers, their reversals, and what must hold for each."""

from __future__ import annotations

from contextlib import contextmanager
from datetime import timedelta
from random import Random

from garant import events
from garant.client import SUPPORT, RequestRefused
from garant.client.support.portal import GET_OWN_TICKET
from garant.client.support.tickets import GET_TICKET, LIST_TICKETS
from garant.time import DAY, HOUR, MINUTE, SECOND, format_instant
from services.portal import customer_request
from services.sla.projections.measures.support_hours import support_hours
from shared.calendar import local_date
from tests.services.console.kit.console import form_token
from tests.services.portal.kit.portal import new_portal, sign_in
from tests.services.support.kit.basics import OUR_ADDRESS, email
from tests.system.ticket_histories.installation import FIRST_DAY, PEOPLE, SUBSCRIPTIONS, TERMS, contact_id
from tests.system.ticket_histories.views import MISSES, check_pages, read_figures

SEVERITIES = ("down", "serious", "moderate", "limited")
WEIGHTS = {
    "send_email": 5,
    "use_portal": 1,
    "reply": 1,
    "reply_urgently": 2,
    "thank": 2,
    "answer": 4,
    "phone": 2,
    "pass_time": 7,
    "change_severity": 4,
    "close_or_reopen": 4,
    "classify": 1,
    "log_time": 3,
    "move": 4,
    "change_requester": 1,
    "cancel": 1,
    "change_plan": 1,
    "withdraw": 1,
    "withdraw_spam": 2,
    "merge": 5,
    "erase": 1,
}
"""How often each action, a method of `History`, is chosen. An action returns its reversal, if it has one."""
_HOURS = support_hours(TERMS.zone, TERMS.support)


class NotPossible(Exception):
    """The action has no ticket to apply to, or support has refused it for a reason that the test expects."""


@contextmanager
def _refusable(reason):
    """Raises NotPossible if support refuses a request with `reason` in its message."""
    try:
        yield
    except RequestRefused as refusal:
        if reason in str(refusal):
            raise NotPossible from None
        raise


def choose_steps(seed, count):
    """Each step is an action and a seed of its own, so a failing history can be shortened step by step."""
    random = Random(seed)
    actions = ["send_email"] * 3 + random.choices(list(WEIGHTS), list(WEIGHTS.values()), k=count - 3)
    return [(action, random.randrange(10_000)) for action in actions]


class History:
    """Applies steps to `TicketServices`. `log` says what was done, and `figures` are by account. With
    `reads_pages`, each step ends with a look at the pages, which takes most of the time."""

    def __init__(self, it, reads_pages):
        self.it, self.log, self.figures, self._reads_pages = it, [], {}, reads_pages
        self.people = {account: list(addresses) for account, addresses in PEOPLE.items()}
        self.plans, self.ends = {account: {FIRST_DAY: None} for account in PEOPLE}, dict.fromkeys(PEOPLE)
        self._random = Random(0)
        self._read_at = {}
        """When each account was last read."""
        self._withdrawn_on_record, self._spam = set(), set()
        self._accounts = set(PEOPLE)
        """The accounts that the present step concerns."""
        self._watched = self._reopened = None
        self._check()

    def take_step(self, action, seed, always_reverses=False):
        """Takes an action, and in half of the cases its reversal. Returns how many of the two were taken."""
        self._random, self._accounts = Random(seed), set()
        self._watched = self._reopened = None
        is_reversed, pause = self._random.random() < 0.5, self._random.choice((SECOND, MINUTE, 25 * MINUTE))
        before, began = dict(self.figures), min(self._read_at.values())
        try:
            reverse = getattr(self, action)()
        except NotPossible:
            return 0
        self._check()
        if reverse is None or not (is_reversed or always_reverses):
            return 1
        between = dict(self.figures)
        self.it.wait(pause)
        self._accounts.update(PEOPLE)
        reverse()
        self._check()
        if not self._has_deadline_passed(began, before, between):
            for account in PEOPLE:
                assert self._comparable(self.figures, account) == self._comparable(before, account), account
            self._check_postponement(before)
        if self._watched:
            ticket, thread = self._watched
            assert self._read_thread(ticket) == thread, "the ticket after the reversal"
        return 2

    # Customers

    def send_email(self):
        severity = self._random.choice((*SEVERITIES, "down", "serious", None))
        self._receive(self._choose_account(), f"[{severity}] Export" if severity else "Export")

    def use_portal(self):
        account, severity = self._choose_account(), self._random.choice(SEVERITIES)
        address, portal = self._random.choice(self.people[account]), new_portal(clock=self.it.clock)
        self._note(f"{address} opens a {severity} ticket in the portal")
        sign_in(portal, self.it.inbox.engine, address)
        form = {"form": form_token(portal.get("/tickets").text), "key": f"k{len(self.log)}"}
        typed = {"subject": "Login", "text": f"Problem {len(self.log)}", "severity": severity}
        assert portal.post("/tickets/new", data=form | typed).status_code == 303

    def reply(self):
        ticket = self._choose_ticket()
        self._receive(ticket.account, f"Re: [{ticket.ticket}] Export")

    def reply_urgently(self):
        ticket = self._choose_ticket()
        self._receive(ticket.account, f"[down] Re: [{ticket.ticket}]", OUR_ADDRESS.replace("@", "+down@"))

    def thank(self):
        ticket = self._choose_ticket(lambda one: one.status == "closed")
        self._note_reopening(ticket)
        joined = self._receive(ticket.account, f"Re: [{ticket.ticket}] Export", text="Thanks, it works.")
        return (lambda: self._post(ticket, "close")) if joined == ticket.ticket else None

    # Staff

    def answer(self):
        ticket = self._choose_ticket()
        if self._read(ticket).recipient is None:
            raise NotPossible
        self._post(ticket, "response", text=f"Answer {len(self.log)}")

    def phone(self):
        ticket = self._choose_ticket()
        at = max(ticket.received_at + 1, self.it.clock() - self._random.choice((0, 0, 10 * MINUTE, 2 * HOUR)))
        self._post(ticket, "response", at=format_instant(at))

    def pass_time(self):
        self._accounts.update(PEOPLE)
        self.it.wait(
            self._random.choice((10 * MINUTE, 40 * MINUTE, 90 * MINUTE, 3 * HOUR, 9 * HOUR, 2 * DAY))
        )

    def change_severity(self):
        ticket = self._choose_ticket()
        other = self._random.choice([one for one in SEVERITIES if one != ticket.severity])
        self._post(ticket, "severity", severity=other)
        return lambda: self._post(ticket, "severity", severity=ticket.severity)

    def close_or_reopen(self):
        ticket = self._choose_ticket()

        def close():
            self._post(ticket, "close")

        def reopen():
            self._note_reopening(ticket)
            self._post(ticket, "reopen")

        action, reversal = (close, reopen) if ticket.status == "open" else (reopen, close)
        action()
        return reversal

    def classify(self):
        ticket = self._choose_ticket(lambda one: one.kind != "unclassified")
        self._post(ticket, "kind", kind="bug" if ticket.kind == "account" else "account")
        return lambda: self._post(ticket, "kind", kind=ticket.kind)

    def log_time(self):
        ticket, minutes = self._choose_ticket(), self._random.choice((15, 50, 120))
        with _refusable("quota"):
            entry = self._post(ticket, "work", minutes=minutes, description=f"Work {len(self.log)}")["entry"]
        if ticket.kind == "unclassified":  # the console asks for it together with the time
            self._post(ticket, "kind", kind=self._random.choice(("account", "account", "bug")))
        return lambda: self._post(ticket, "work/corrections", entry=entry, minutes=0)

    def move(self):
        ticket = self._watch(self._choose_ticket())
        (other,) = PEOPLE.keys() - {ticket.account}
        self._accounts.add(other)
        person = self._random.choice((None, contact_id(self.people[other][0])))
        self._post(ticket, "assign", account=other, contact=person)
        self.it.wait(MINUTE)  # the SLA service declares no miss in the first minute of a moved ticket

        def move_back():
            self._post(self._follow(ticket), "assign", account=ticket.account)
            self.it.wait(MINUTE)

        return move_back

    def change_requester(self):
        ticket = self._watch(self._choose_ticket())
        known = self.people[ticket.account]
        own = next((one for one in known if contact_id(one) == ticket.contact), None)
        if not (others := [one for one in known if one != own]):
            raise NotPossible
        is_recipient = (recipient := self._read(ticket).recipient) and recipient.address == own
        self._post(ticket, "requester", address=self._random.choice(others))
        return (lambda: self._post(ticket, "requester", address=own)) if is_recipient else None

    def cancel(self):
        account, today = self._choose_account(), local_date(self.it.clock(), TERMS.zone)
        before = self.ends[account]

        def end_on(day):
            self._note(f"{account} ends on {day}")
            self.ends[account] = day
            self.it.publish(events.SubscriptionCancelled(account, SUBSCRIPTIONS[account], day))

        end_on(None if before else today + timedelta(days=self._random.choice((0, 1))))
        # The withdrawal of a cancellation covers tickets for good, so it has no reversal.
        return None if before else lambda: end_on(None)

    def change_plan(self):
        account, today = self._choose_account(), local_date(self.it.clock(), TERMS.zone)
        before = self.plans[account][max(self.plans[account])]
        if self.ends[account]:
            raise NotPossible

        def change_to(plan):
            self._note(f"{account} changes to the plan {plan} from {today}")
            self.plans[account][today] = plan
            self.it.publish(events.SubscriptionChanged(account, SUBSCRIPTIONS[account], today, plan=plan))

        change_to(self._random.choice([one for one in (None, *TERMS.plans) if one != before]))
        return lambda: change_to(before)

    def withdraw(self):
        self._post(self._choose_ticket(), "withdraw")

    def withdraw_spam(self):
        ticket = self._choose_ticket()
        preview = self._post(ticket, "withdraw", spam=True, dry_run=True)["preview"]
        self._spam.add(ticket.ticket)
        self._post(ticket, "withdraw", spam=True)
        self._check_late_fact(ticket.account, preview)

    def merge(self):
        accounts = [one.account for one in self._tickets if one.status != "withdrawn"]
        first = self._choose_ticket(lambda one: accounts.count(one.account) > 1)
        second = self._choose_ticket(lambda one: one.account == first.account and one.ticket != first.ticket)
        before = self.figures[first.account]
        with _refusable("the same kind"):
            preview = self._post(first, "merge", ticket=second.ticket, dry_run=True)["preview"]
        kept = self._post(first, "merge", ticket=second.ticket)["ticket"]
        stays, goes = (first, second) if kept == first.ticket else (second, first)
        stated = before.requests[goes.received_at]
        ends = [stated.responded_at] * (stated.outcome in MISSES)
        if stated.resolution and stated.resolution.outcome in MISSES:
            ends.append(stated.resolution.resolved_at)
        if any(at is not None and at < stays.received_at for at in ends):
            self._withdrawn_on_record.add(goes.ticket)
        self._check_late_fact(first.account, preview)
        assert self.figures[first.account].used_minutes == before.used_minutes, "the quota after a merge"

    def erase(self):
        people = self.people[self._choose_account()]
        if len(people) == 1:
            raise NotPossible
        self._accounts.update(PEOPLE)  # a ticket of this person may have moved
        address = people.pop(self._random.randrange(len(people)))
        self._note(f"erase {address}")
        SUPPORT.request("DELETE", f"/contacts/{contact_id(address)}")

    # The means of the actions

    def _choose_account(self):
        self._accounts.add(account := self._random.choice(("A-1", "A-1", "A-1", "B-1")))
        return account

    def _choose_ticket(self, is_suitable=lambda _: True):
        if not (found := [one for one in self._tickets if one.status != "withdrawn" and is_suitable(one)]):
            raise NotPossible
        self._accounts.add((ticket := self._random.choice(found)).account)
        return ticket

    def _note(self, text):
        self.log.append(f"{format_instant(self.it.clock())} {text}")

    def _note_reopening(self, ticket):
        if resolution := self.figures[ticket.account].requests[ticket.received_at].resolution:
            self._reopened = ticket, resolution.resolved_at, self.it.clock()

    def _post(self, ticket, route, /, **body):
        self._note(f"{ticket.ticket} {route} {body or ''}")
        return SUPPORT.post(f"/tickets/{ticket.ticket}/{route}", body)

    def _receive(self, account, subject, to=OUR_ADDRESS, text=None):
        sender, number = self._random.choice(self.people[account]), len(self.log)
        raw = email(subject, text or f"Problem {number}", sender=sender, message_id=f"<{number}@x>", to=to)
        ticket = self.it.inbox.receive_one(raw).ticket
        self._note(f"{sender} writes {subject!r}, which goes into {ticket}")
        assert ticket is not None
        return ticket

    def _read(self, ticket):
        return SUPPORT.call(GET_TICKET, ticket.ticket)

    def _follow(self, ticket):
        while (ticket := self._read(ticket)).moved_to:
            ticket = ticket.model_copy(update={"ticket": ticket.moved_to})
        return ticket

    def _watch(self, ticket):
        self._watched = ticket, self._read_thread(ticket)
        return ticket

    def _read_thread(self, ticket):
        """What staff and the customer can read in the ticket, under whichever id it has now."""
        found = self._follow(ticket)
        own = customer_request.SUPPORT.call(GET_OWN_TICKET, found.account, found.ticket)
        return {
            "state": (found.status, found.severity, found.kind, found.waiting_for_customer),
            "people": (found.contact, found.recipient and found.recipient.address),
            "subjects": (found.subject, own.subject),
            "emails": [one.text for one in found.messages],
            "emails in the portal": [one.text for one in own.emails],
            "work": sorted((one.at, one.minutes, one.description) for one in found.work),
        }

    # The properties

    def _check(self):
        """Delivers the events, and reads the figures. Each action has a time of its own."""
        self.it.wait(SECOND)
        self._tickets = SUPPORT.call(LIST_TICKETS, limit=1_000)[::-1]
        withdrawn = {one.ticket for one in self._tickets if one.status == "withdrawn" and not one.moved_to}
        on_record = (withdrawn - self._spam) | self._withdrawn_on_record
        for account in sorted(self._accounts):
            self.figures[account] = read_figures(self.it, account, self._tickets_of(account), on_record)
            self._read_at[account] = self.it.clock()
            if self._reads_pages:
                self.check_pages(account)

    def check_pages(self, account):
        return check_pages(self.it, account, self._tickets_of(account), self.figures[account])

    def _tickets_of(self, account):
        return [one for one in self._tickets if one.account == account]

    def _has_deadline_passed(self, began, *states):
        """Whether a deadline in `states` has passed since `began`, or a day has ended, and so may a month."""
        now = self.it.clock()
        requests = [one for state in states for each in state.values() for one in each.requests.values()]
        running = [*requests, *(one.resolution for one in requests if one.resolution)]
        has_passed = any(one.due_at and began <= one.due_at <= now for one in running)
        return has_passed or local_date(began, TERMS.zone) != local_date(now, TERMS.zone)

    def _comparable(self, state, account):
        """The figures without ticket ids, and without the resolution deadline of a reopened ticket."""
        figures = state[account]
        found = {"quota": figures.quota_minutes, "used": figures.used_minutes}
        for received_at, one in figures.requests.items():
            name = format_instant(received_at)
            found[f"subscription of {name}"] = one.subscription
            found[f"credit for {name}"] = figures.credits.get(received_at)
            found[f"response to {name}"] = one.outcome, one.severity, one.due_at, one.responded_at
            if one.resolution:
                is_postponed = self._reopened and self._reopened[0].received_at == received_at
                found[f"resolution of {name}"] = one.resolution.outcome, is_postponed or one.resolution.due_at
        return found

    def _check_postponement(self, before):
        """A running resolution deadline is later by the time, or the business time, that it was closed."""
        if self._reopened is None:
            return
        ticket, closed_at, reopened_at = self._reopened
        old, new = (
            one[ticket.account].requests[ticket.received_at].resolution for one in (before, self.figures)
        )
        if old.outcome in MISSES:
            assert new.due_at == old.due_at
        else:
            in_business_hours = _HOURS.between(old.due_at, new.due_at) == _HOURS.between(
                closed_at, reopened_at
            )
            assert new.due_at - old.due_at == reopened_at - closed_at or in_business_hours

    def _check_late_fact(self, account, preview):
        """If the last action took away a miss or a credit, its preview and a new late fact say so."""
        before, began = self.figures[account], self.it.clock()
        self._check()
        after = self.figures[account]
        has_fewer_misses = bool(before.count_misses() - after.count_misses())
        if has_fewer_misses or sum(after.credits.values()) < sum(before.credits.values()):
            assert preview["lifted"], "the preview"
            assert any(one.recorded_at >= began for one in after.late_facts), "the statement's late facts"
            assert 'id="late-record"' in self.check_pages(account), "the portal's late facts"
