"""Random steps of an operations team and its servers, with the checks that follow each step."""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import NamedTuple

from msgspec.structs import replace

from garant.client import STATUS
from garant.client.status.maintenance import LIST_MAINTENANCE
from garant.events.codec import decode_entry_with_event
from garant.time import HOUR, MINUTE, format_instant
from services.audit.figures.measured_outages import maintenance_spans
from shared.calendar import local_date
from tests.services.console.kit.console import open_form
from tests.services.sla.kit.story import Story, changed, months, state, totals
from tests.system.outage_histories import views
from tests.system.outage_histories.installation import ACCOUNTS, TERMS, settings_of

STEPS = ["wait", "fail_or_recover"] * 4 + ["plan", "move", "move", "cancel", "reverse", "restart"] * 2
STEPS += ["hide_or_show", "remove_or_add", "remove_and_add", "post", "post"]


class Detour(NamedTuple):
    """A change of maintenance, which `reverse` must undo before `until` (ms)."""

    until: int
    reverse: Callable[[], object]


class History:
    def __init__(self, installation, seed):
        self.it, self.rng, self.log = installation, Random(seed), []
        self.down, self.removed, self.once_removed, self.widened = set(), set(), set(), set()
        self.public, self.favourite = {"shop", "api"}, self.rng.choice(["shop", "shop", "own"])
        self.planned, self.detours, self.incidents, self.failed_at = {}, {}, {}, {}
        self.undone = set()
        """The offsets of the journal's entries that make or reverse a change."""

    def take_step(self, name):
        """Takes a step, mostly about the target that has the most maintenance. A removed one is added."""
        target = self.rng.choice([self.favourite] * 4 + [*ACCOUNTS])
        name = "remove_or_add" if target in self.removed else name
        self.log.append(f"{format_instant(self.it.clock())} {name} {target}")
        getattr(self, name)(target)
        self.check(target)

    # Time and servers

    def wait(self, _target, ms=None):
        """Lets time pass, often until a maintenance has just begun or is about to end, or overruns."""
        now = self.it.clock()
        edges = [at - now for _, *times in self.planned.values() for at in times if at > now]
        near = min(edges, default=0) + self.rng.choice((-10, 10, 10)) * MINUTE
        ms = ms or max(self.rng.choice((near, near, near, 20 * MINUTE, 3 * HOUR)), 10 * MINUTE)
        for id in [id for id, one in self.detours.items() if one.until <= now + ms + MINUTE]:
            self._reverse(id)
        self.it.wait(ms, ACCOUNTS.keys() - self.removed)

    def fail_or_recover(self, target):
        self.down ^= {target}
        self.failed_at[target] = self.it.clock()
        self.it.record(state(self.it.clock(), "down" if target in self.down else "up", target))
        self.wait(target, 7 * MINUTE)

    def restart(self, target):
        """Garant is away for a while. No outage may end or begin anew through that."""
        probed = sorted(ACCOUNTS.keys() - self.removed)
        before = views.read_console(self.it, target).outages
        self.it.record(*(state(self.it.clock(), "unmeasured", one) for one in probed))
        self.wait(target, self.rng.choice((2, 25)) * MINUTE)
        self.it.restart()
        assert views.read_console(self.it, target).outages == before
        self.it.record(*(state(self.it.clock(), "down" if one in self.down else "up", one) for one in probed))
        self.wait(target, 7 * MINUTE)
        assert views.read_console(self.it, target).outages == before

    # Maintenance

    def plan(self, target):
        start = self.it.clock() + self.rng.choice((1, 30, 30)) * HOUR
        times = {"starts_at": format_instant(start), "ends_at": format_instant(start + 2 * HOUR)}
        body = {**self._describe(target, f"Work {len(self.planned)}"), **times}
        self.planned[STATUS.post("/maintenance", body)["maintenance"]] = target, start, start + 2 * HOUR

    def move(self, _target):
        if id := self._choose_maintenance():
            _, start, end = self.planned[id]
            new_start, new_end = (at + self.rng.choice((-40, 0, 0, 20, 180)) * MINUTE for at in (start, end))
            new_start = max(new_start, start) if id in self.widened else new_start
            if max(new_start, self.it.clock() + MINUTE) < new_end:
                # Added time with enough notice stays excluded once it has passed, so it is reversed before.
                is_added = self.it.clock() + 24 * HOUR <= new_start < start
                self.widened |= {id} if is_added else set()
                self._change(
                    id, new_start if is_added else min(end, new_end), lambda: self._set_times(id, start, end)
                )
                self._leave_out(lambda: self._set_times(id, new_start, new_end))

    def cancel(self, _target):
        if id := self._choose_maintenance():
            self._change(id, self.planned[id][2], lambda: self._send(id, "restore", "/restore"))
            self._leave_out(lambda: self._send(id, "cancel", "/cancel"))

    def reverse(self, _target):
        for id in list(self.detours):
            self._reverse(id)

    def _choose_maintenance(self):
        """The next maintenance that is not over, unless it is changed already."""
        current = (id for id, one in self.planned.items() if one[2] > self.it.clock() + MINUTE)
        return min(set(current) - self.detours.keys(), key=self.planned.get, default=None)

    def _change(self, id, until, reverse):
        self.log.append(f"  changes {self.planned[id]}")
        self.detours[id] = Detour(until, reverse)

    def _reverse(self, id):
        self.log.append(f"  reverses {self.planned[id]}")
        self._leave_out(self.detours.pop(id).reverse)
        self.check_reversals()

    def _set_times(self, id, start, end):
        self.log.append(f"  to {start} {end}")
        typed = [format_instant(at + HOUR)[:16] for at in (start, end)]  # Zurich's time in November
        self._send(id, "maintenance", starts_at=typed[0], ends_at=typed[1])

    def _send(self, id, form, action="", **typed):
        address = f"/status-page/maintenance/{id}"
        sent = self.it.console.post(address + action, data=open_form(self.it.console, address, form) | typed)
        assert sent.status_code == 303, views.words_of(sent.text)

    def _leave_out(self, act):
        first = len(self.it.story.entries)
        act()
        self.undone.update(range(first, len(self.it.story.entries)))

    # Targets and incidents

    def hide_or_show(self, target):
        if target != "own":
            self.public ^= {target}
            STATUS.put(f"/targets/{target}", settings_of(target, target in self.public))

    def remove_or_add(self, target):
        self._toggle(target)
        self.once_removed.add(target)
        self.down.discard(target)
        self.it.record(state(self.it.clock(), "unmeasured" if target in self.removed else "up", target))
        self.wait(target, 7 * MINUTE)

    def remove_and_add(self, target):
        self._leave_out(lambda: self._toggle(target))
        self.check(target)
        self._leave_out(lambda: self._toggle(target))
        self.check_reversals()

    def _toggle(self, target):
        """Removes a target or adds it again, and changes its subscription from today, as the console does."""
        self.removed ^= {target}
        today, targets = str(local_date(self.it.clock(), TERMS.zone)), {target} - self.removed
        self.it.record(changed(today, target, ACCOUNTS[target], targets=tuple(targets)))
        if targets:
            STATUS.post("/targets", {"target": target, **settings_of(target, target in self.public)})
        else:
            STATUS.request("DELETE", f"/targets/{target}")

    def post(self, target):
        """Resolves the open incident, or else opens one."""
        for id in self.incidents:
            if not STATUS.get(f"/incidents/{id}")["resolved_at"]:
                STATUS.post(f"/incidents/{id}/updates", {"text": {"en": "It works."}, "status": "resolved"})
                return
        body = self._describe(target, f"Trouble {len(self.incidents)}") | {"impact": "none"}
        self.incidents[STATUS.post("/incidents", body)["incident"]] = target

    def _describe(self, target, title):
        title = title if target in self.public else f"Secret {title}"
        subject = {"components" if target in self.public else "targets": [target]}
        return {"title": {"en": title}, "text": {"en": "Please wait."}, **subject}

    # Checks

    def check(self, target):
        """Asserts that the console, the portal and the public page agree."""
        it, page = self.it, views.read_public_page(self.it)
        assert "Secret" not in page.everything
        assert "Own" not in page.everything
        for id, concerned in self.incidents.items():
            for own, portal in it.portals.items():
                assert portal.get(f"/incidents/{id}").status_code == (200 if own == concerned else 404)
        listed = {one.title["en"]: one for one in STATUS.call(LIST_MAINTENANCE)}
        assert len(listed) == len(self.planned)
        for one in page.summary["scheduled_maintenances"]:
            times = one["scheduled_for"], one["scheduled_until"]
            assert times == (listed[one["name"]].starts_at, listed[one["name"]].ends_at)
        if target in self.removed:
            return
        console = views.read_console(it, target)
        is_planned = any(
            self.planned[one.maintenance][0] == target and one.shown_phase == "running"
            for one in listed.values()
        )
        assert console.state == (self._judge_downtime(target) if target in self.down else "up")
        if target in self.public:  # the public API also shows maintenance during which the target stays up
            expected = (
                console._replace(state="maintenance") if is_planned and console.state == "up" else console
            )
            assert views.read_component(it, target, page) == expected
        if target not in self.once_removed:  # otherwise the customer did not have it on some days
            assert views.read_portal(it, target) == console

    def _judge_downtime(self, target):
        """Downtime is maintenance if it began in one, and until five minutes after that has ended."""
        spans = maintenance_spans(self.it.projection.state.targets[target].timeline)
        since, now = self.failed_at[target], self.it.clock()
        is_planned = any(start <= since < end and now < end + 5 * MINUTE for start, end in spans)
        return "maintenance" if is_planned else "down"

    def check_reversals(self):
        """Asserts that the month would close as it would without the changes that were reversed."""
        if not self.detours:
            assert self._close_month(self.undone) == self._close_month(())

    def _close_month(self, left_out):
        story = Story()
        for offset, entry in enumerate(map(decode_entry_with_event, self.it.story.entries)):
            story.at(entry.recorded_at).record(*[entry.event] * (offset not in left_out))
        story.pass_time("2026-12-02 00:00")
        closed = {one.subscription: replace(one, journal=None, revision=0) for one in months(story.emitted)}
        return closed, {credit: total for credit, total in totals(story.emitted).items() if total != "0.00"}
