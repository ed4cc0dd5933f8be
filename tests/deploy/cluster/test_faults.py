"""A cluster's own faults, one after another, while events are told: nothing lost, nothing twice.

The witness tells and verifies (tests/system/faults/verifier shares no code with the product); the stories and
every random choice follow from the seed, CLUSTER_SEED. CLUSTER_FAULTS names a few of them, by commas, or
a share: 2/3 is the second of every three.
"""

from __future__ import annotations

import os

import pytest

from tests.deploy.cluster.breaking import NO_CAPS, Run
from tests.deploy.cluster.injuries import Injury, choose_injuries
from tests.deploy.cluster.installed import HelmRelease
from tests.deploy.cluster.kube import Failed
from tests.deploy.cluster.table import Found

CHOSEN = choose_injuries(os.environ.get("CLUSTER_FAULTS", ""))
TWO = ("--set", "sla.replicas=2", "--set", "billing.replicas=2")


@pytest.fixture(scope="module")
def run(trial: HelmRelease, found: Found) -> Run:
    """The trial with two of what can be two."""
    trial.helm.upgrade(trial.chart, *TWO, *NO_CAPS)
    trial.kube.wait_ready()
    trial.witness.start()
    return Run(trial, found)


@pytest.mark.parametrize("injury", CHOSEN, ids=lambda injury: injury.name)
def test_nothing_is_lost_and_nothing_doubled(run: Run, injury: Injury) -> None:
    line = run.survives(injury)
    assert line.times or injury.name == "nothing"


def test_all_that_was_told_is_there_once_in_the_end(run: Run) -> None:
    said = run.broken.witness.ask("verify")
    run.found.figures["verified in the end"] = {
        name: said["counts"][name]
        for name in ("events", "journal entries", "emitted events", "ledger credits")
    }
    assert said["errors"] == []


def test_a_clean_replay_agrees_with_topics_and_books(run: Run) -> None:
    done = run.broken.kube.exec("witness", "garant", "verify", within_s=600, check=False)
    assert done.status == 0, done.out + done.err


def test_customers_could_write_emails_meanwhile(run: Run) -> None:
    assert len(run.emails) >= sum(one.mail for one in CHOSEN) // 2


def test_the_page_says_in_the_end_that_the_demonstration_is_up(run: Run) -> None:
    try:
        run.broken.until(lambda: run.broken.shown() == "operational", "the page says that it is up")
    except Failed as failed:
        raise AssertionError(f"{failed}\nthe page says {run.broken.shown()}") from None
