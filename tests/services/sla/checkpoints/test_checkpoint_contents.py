"""A checkpoint has all that is needed to calculate the later credits for late responses."""

from __future__ import annotations

from functools import partial

import pytest

from garant.events import FirstResponseSent, TicketClosed, TicketReopened
from garant.events.codec import state_decoder
from services.sla.checkpoints.contents import credit_state, name_values, pack_interval
from services.sla.checkpoints.replay import _check_calculation
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from tests.kit.effort import tries
from tests.services.audit.kit.example_journal import credits
from tests.services.audit.kit.excluded_outage import records_of
from tests.services.sla.kit.random_histories import lines_of, record_all
from tests.services.sla.kit.story import cancelled
from tests.services.sla.kit.ticket_rules import lapsed
from tests.system.oracle.random_corrected_histories import corrected_history
from tests.system.oracle.random_maintenance_histories import maintenance_history


def look_up(values, kind, names):
    return {name: values[kind + name] for name in names if kind + name in values}


def prove_from_each_offset(story, cause="/response/"):
    """Calculates each credit from a checkpoint after each entry. Returns how many calculations were made."""
    records, projection, count = records_of(story), SlaProjection(History()), 0
    late = [revisions for name, revisions in credits(records).items() if cause in name]
    for record in records:
        projection.apply(record.offset, record.value)
        state = credit_state(projection.history)
        for revisions in late:
            if published := [one for one in revisions if one.credit.journal.offset > record.offset]:
                history = state_decoder(History).decode(state.common)
                rest = records[record.offset + 1 : published[-1].credit.journal.offset + 1]
                find = partial(look_up, name_values(state))
                _check_calculation(history, pack_interval(state, []), find, rest, published)
                count += 1
    return count


def test_a_closed_uncovered_ticket_is_kept_because_a_reopening_can_cover_it():
    desk = lapsed()
    desk.tell("09:30", TicketClosed)
    desk.do("10:00", cancelled(None))
    desk.tell("11:00", TicketReopened)
    desk.tell("24 11:00", FirstResponseSent)
    assert prove_from_each_offset(desk)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("history", "count", "cause"),
    [(corrected_history, 48, "/response/"), (maintenance_history, 6, "/uptime/")],
)
def test_each_checkpoint_of_a_random_history_leads_to_the_published_credits(history, count, cause):
    stories = (record_all(lines_of(history(seed))) for seed in range(tries(count)))
    assert sum(prove_from_each_offset(story, cause) for story in stories)
