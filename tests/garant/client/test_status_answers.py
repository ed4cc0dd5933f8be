"""The answers about alerts and targets' states, which a comparison of routes and endpoints cannot check."""

from __future__ import annotations

from types import SimpleNamespace

from garant.client.sla import TargetStateResponse
from garant.client.status.alerts import GET_ALERT
from garant.client.support.staff_alerts import TargetsChanged
from services.sla.app import target_states


def test_an_alerts_subject_is_read_as_the_kind_that_its_type_names():
    about = GET_ALERT.read({"about": {"type": "target.up", "count": 2}}).about
    assert isinstance(about, TargetsChanged)
    assert about.count == 2


def test_a_kind_of_alert_from_a_newer_service_stays_json():
    assert GET_ALERT.read({"about": {"type": "disk.full"}}).about == {"type": "disk.full"}


def test_the_sla_service_answers_with_exactly_the_fields_of_its_contract():
    state = SimpleNamespace(status=SimpleNamespace(state="up", last_decided_slot=1_800_000_000_000))
    partition = SimpleNamespace(states={"web": state}, changed_at={})
    (row,) = target_states(SimpleNamespace(partitions={0: partition}))
    assert TargetStateResponse.model_validate(row).model_dump() == row


def test_the_sla_service_gives_the_states_of_named_targets():
    states = {
        name: SimpleNamespace(status=SimpleNamespace(state=state, last_decided_slot=0))
        for name, state in {"web": "up", "db": "down", "mail": "down"}.items()
    }
    worker = SimpleNamespace(partitions={0: SimpleNamespace(states=states, changed_at={})})
    assert [one["target"] for one in target_states(worker, "down", ["web", "db", "db", "none"])] == ["db"]
