"""Random changes of maintenance and targets, around outages and restarts.

1. A change and its reversal leave uptime and credits as they were, whatever happened in between.
2. After each step, console, portal and public page agree on a target's state, downtime and outages.
3. A restart ends no outage.
4. An incident stays in the portal of exactly its customers, and nothing private reaches the public page.

GARANT_OUTAGE_HISTORIES=200 tries more histories. A failure lists what was done.
"""

from __future__ import annotations

import os

import pytest

from garant.time import DAY
from tests.kit.effort import tries
from tests.system.outage_histories.history import STEPS, History
from tests.system.outage_histories.installation import running_installation

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", range(int(os.environ.get("GARANT_OUTAGE_HISTORIES", tries(16)))))
def test_pages_agree_after_each_step_and_a_reversal_restores_the_figures(tmp_path, seed):
    with running_installation(tmp_path) as installation:
        installation.wait(DAY)  # a subscription keeps no trace of a target that it loses on its first day
        history = History(installation, seed)
        try:
            for step in ["plan", "wait", *history.rng.choices(STEPS, k=40)]:
                history.take_step(step)
            history.reverse(None)
        except Exception as error:
            error.add_note("\n".join(history.log))
            raise
