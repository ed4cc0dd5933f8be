"""Which targets people mean by what they type."""

from __future__ import annotations

import pytest

from shared.targets.names import TargetNames

TARGETS = TargetNames(
    {"demo-app": "Demo application", "shop": "Müller, Bern", "web-11": "Web", "web-12": "Web", "Shop": "Old"}
)


@pytest.mark.parametrize(
    ("typed", "found"),
    [
        ("Demo application", ["demo-app"]),
        (" Demo-App ", ["demo-app"]),
        ("mueller, bern", ["shop"]),
        ("shop Shop,web-11", ["shop", "Shop", "web-11"]),
        ("demo  APPLICATION; web-12\nold", ["demo-app", "web-12", "Shop"]),
        ("Demo aplication", [None]),
        ("demo-app new-1", ["demo-app", None]),
        ("new-1 new-2", [None, None]),
        ("web-1-1", [None]),
        ("Web", [None]),
        ("SHOP", [None]),
        ("", []),
    ],
)
def test_a_target_is_found_by_id_or_name_unless_that_would_be_a_guess(
    typed: str, found: list[str | None]
) -> None:
    assert [TARGETS.find(one) for one in TARGETS.split(typed)] == found


def test_a_slip_has_a_nearest_target() -> None:
    assert [TARGETS.nearest(one) for one in ("Demo aplication", "demoapp", "xyz")] == [
        "demo-app",
        "demo-app",
        None,
    ]
