"""The probe agent is killed at each step between a result and its acknowledgement, and at random pairs of
steps. What it had stored arrives in order, and repeats have the same bytes."""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import Future

import pytest

from tests.kit.failpoints import POINTS
from tests.system.faults.crash_cases import Crashes, case_id, check_case, random_pairs, running_cases
from tests.system.faults.probe_agent import probe_agent
from tests.system.faults.service_environment import Storage, create_topics, wait_for_death

AT_ONCE = 8
SINGLE = [name for name in POINTS if name.startswith("probe.")]
WITHOUT_SPOOL = ("probe.outbox.sent:5", "probe.outbox.acknowledged:5")
"""The spool is empty by then."""
WITHIN_SPOOL = ("probe.spool.appended:2", "probe.spool.position-saved:2")
"""In the middle of the first spool. After a death too few results may wait for that."""
CASES: list[Crashes] = [
    *((name,) for name in (*SINGLE, *WITHOUT_SPOOL, *WITHIN_SPOOL)),
    *random_pairs([*SINGLE, *WITHOUT_SPOOL], 3, 100),
]


@pytest.fixture(scope="module")
def cases(
    request: pytest.FixtureRequest, kafka: str, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[dict[Crashes, Future[None]]]:
    home, settings = tmp_path_factory.mktemp("agents"), create_topics(kafka)

    def run(crashes: Crashes) -> None:
        name = case_id(crashes).replace("+", "-").replace(":", "-")
        with probe_agent(settings, name, Storage(home / name)) as agent:
            for failpoint in crashes:
                wait_for_death(agent.start(failpoint), failpoint, agent.read_log)
                agent.note_death()
            agent.stop(agent.start())
            agent.check_log()

    with running_cases(request, AT_ONCE, run) as results:
        yield results


@pytest.mark.parametrize("crashes", CASES, ids=case_id)
def test_after_a_death_at_a_failpoint_stored_results_arrive_in_order(
    request: pytest.FixtureRequest, cases: dict[Crashes, Future[None]], crashes: Crashes
) -> None:
    check_case(request, cases[crashes])
