"""Timers come in order, and each only once."""

from __future__ import annotations

from services.sla.projections.engine.timers import DEADLINE, QUOTA, UPTIME, Timer, Timers


def test_a_timer_that_is_set_meanwhile_takes_its_turn_and_a_replaced_one_has_none():
    timers = Timers()
    for timer in (Timer(1, "A", "S", UPTIME), Timer(2, "A", "S", QUOTA), Timer(5, "B", "R", UPTIME)):
        timers.set(timer)
    due = timers.pop_due(5)
    assert next(due) == Timer(1, "A", "S", UPTIME)
    timers.set(Timer(6, "A", "S", QUOTA))
    timers.set(Timer(5, "A", "S", DEADLINE, "T"))
    assert list(due) == [Timer(5, "A", "S", DEADLINE, "T"), Timer(5, "B", "R", UPTIME)]
    assert timers.pop().at == 6
    assert timers.first is None
