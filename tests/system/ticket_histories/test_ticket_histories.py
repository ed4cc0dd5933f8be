"""Random actions of staff and customers on tickets, half of them followed by their reversal.

1. An action and its reversal leave every figure as it was, unless a deadline passed in between. A ticket that
   is moved back, or gets its requester back, also reads as it did.
2. After each step, console, portal, statement and report agree on which requests exist and how each ended.
3. A merge changes no used quota. If a merge or spam takes away a miss or a credit, a late fact says so.
4. The SLA service rejects no event of support.

Pages are slow, so only every fifth history, a short one, reads them after each step. The others read the data
behind the pages then, and the pages at the end.

GARANT_TICKET_HISTORIES=400 tries more histories. A failure lists what was done.
"""

from __future__ import annotations

import os
from itertools import count

import pytest

from tests.kit.effort import tries
from tests.system.ticket_histories.history import History, choose_steps
from tests.system.ticket_histories.installation import running_installation

pytestmark = pytest.mark.slow

STEPS = 30
STARTS = ("2026-11-23 09:00", "2026-11-27 15:00", "2026-11-30 11:00")
"""A Monday morning, shortly before a weekend, and shortly before the end of the month."""


def play(folder, start, steps, reads_pages=False, always_reverses=False):
    with running_installation(folder, start) as installation:
        history = History(installation, reads_pages)
        try:
            taken = [history.take_step(action, seed, always_reverses) for action, seed in steps]
            for account in history.figures:
                history.check_pages(account)
        except Exception as error:
            error.add_note("\n".join(history.log))
            raise
    return taken


@pytest.mark.parametrize("seed", range(int(os.environ.get("GARANT_TICKET_HISTORIES", tries(12)))))
def test_figures_agree_after_each_action_and_return_after_its_reversal(tmp_path, seed):
    reads_pages = seed % 5 == 2
    steps = choose_steps(seed, STEPS // 2 if reads_pages else STEPS)
    taken = play(tmp_path, STARTS[seed % len(STARTS)], steps, reads_pages)
    assert sum(map(bool, taken)) > len(steps) / 4


def test_each_reversal_restores_the_figures_of_waiting_tickets(tmp_path):
    """A few random histories seldom reverse an action while a deadline still runs."""
    others = ["close_or_reopen", "log_time", "classify", "move", "change_requester", "cancel", "change_plan"]
    actions = ["send_email"] * 3 + ["change_severity"] * 6 + others
    taken = play(tmp_path, STARTS[0], list(zip(actions, count(), strict=False)), always_reverses=True)
    assert taken[3:] == [2] * len(actions[3:])
