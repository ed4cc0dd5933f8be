"""Billing keeps each warning about a support quota once, in the order of the journal."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from garant.events import JournalPosition, QuotaUsed
from garant.events.codec import Undecodable, encode
from services.billing.subscriptions.quota_warnings import decode_warning, list_warnings, store_warning
from tests.services.billing.kit.basics import ON_BOTH, Billing, credit, quota_warning


@ON_BOTH
def test_a_warning_is_stored_once_and_each_crossing_of_a_threshold_is_one(billing: Billing) -> None:
    warnings = [quota_warning(at=1), quota_warning(at=2, restored=True), quota_warning(at=3)]
    results = [store_warning(billing.engine, warning, billing.clock) for warning in warnings * 2]
    assert results == ["stored"] * 3 + ["repeat"] * 3
    store_warning(billing.engine, quota_warning(at=4, subscription="S-2"), billing.clock)
    assert [(one.kind, one.percent, one.used_minutes) for one in billing.read(list_warnings, "S-1")] == [
        ("warned", 75, 45),
        ("restored", 75, 45),
        ("warned", 75, 45),
    ]


def test_of_a_quotas_events_only_warnings_and_their_ends_are_kept() -> None:
    year, position = quota_warning().year_starts_on, JournalPosition(0, 1, 0, "")
    assert decode_warning(encode(QuotaUsed("A-1", "S-1", year, "T-1", 45, 60, position))) is None
    for warning in (quota_warning(), quota_warning(restored=True)):
        assert decode_warning(encode(warning)) == warning


@pytest.mark.parametrize(
    "data",
    [
        b"no json",
        encode(credit("1.00")),
        encode(replace(quota_warning(), subscription="")),
        encode(replace(quota_warning(), account="A\0")),
        encode(replace(quota_warning(), used_minutes=2**31)),
        encode(replace(quota_warning(), journal=JournalPosition(0, -1, 0, ""))),
    ],
)
def test_what_no_table_can_hold_is_undecodable(data: bytes) -> None:
    with pytest.raises(Undecodable):
        decode_warning(data)
