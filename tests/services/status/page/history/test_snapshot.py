"""The projection goes on from its snapshot; one that cannot be used costs only time."""

from __future__ import annotations

from pathlib import Path

import pytest
from msgspec.structs import replace

from services.status.page.history.snapshot import encode_snapshot, open_projection
from shared.security.private_files import write_atomically
from tests.services.sla.kit.story import corrected, instant, observed, published, state, terms_with
from tests.services.status.kit.projected_page import SILENT_AFTER, ProjectedPage, page_config

NOW = "2026-11-20 10:10"


def page() -> ProjectedPage:
    found = ProjectedPage({"shop": ("app",)}, NOW)
    found.record(published(terms_with(excluded=True), "t", "2026-01-01"), at="2026-11-01 00:00")
    return found.record(state("2026-11-20 00:00", "up"), observed("2026-11-20 10:00"))


def reopened(path: Path, targets: tuple[str, ...] = ("app",)) -> ProjectedPage:
    found = ProjectedPage({"shop": targets}, NOW)
    found.projection = open_projection(page_config({"shop": targets}), path, instant(NOW), SILENT_AFTER)
    return found


def test_a_page_goes_on_from_its_snapshot(tmp_path: Path) -> None:
    before = page()
    write_atomically(tmp_path / "status.snapshot", encode_snapshot(before.projection.state))
    after = reopened(tmp_path / "status.snapshot")
    assert after.projection.positions == {"terms.events/0": 1, "uptime.changes/0": 2}
    assert after.at(NOW) == before.at(NOW)
    for each in (before, after):
        each.record(state("2026-11-20 10:05", "down"))
    assert after.at(NOW) == before.at(NOW)
    assert [one.name for one in tmp_path.iterdir()] == ["status.snapshot"]


@pytest.mark.parametrize("marked", [True, False])
def test_a_snapshot_is_used_only_if_its_imports_are_marked(tmp_path, marked):
    imported = replace(corrected("2026-11-02 00:00", "2026-11-03 00:00", "up", NOW), imported=True)
    saved = page().record(imported).projection.state
    corrections = saved.targets["app"].timeline.corrections
    corrections[0] = replace(corrections[0], imported=marked)
    write_atomically(tmp_path / "status.snapshot", encode_snapshot(saved))
    assert bool(reopened(tmp_path / "status.snapshot").projection.positions) == marked


def test_a_target_that_becomes_public_has_its_history(tmp_path: Path) -> None:
    before = page().record(state("2026-11-20 00:00", "down", "db"), observed("2026-11-20 10:00", "db"))
    write_atomically(tmp_path / "status.snapshot", encode_snapshot(before.projection.state))
    after = reopened(tmp_path / "status.snapshot", ("app", "db"))
    assert after.component(NOW).status == "down"


@pytest.mark.parametrize(
    "damage",
    [
        lambda data: data[:0],
        lambda data: data[:-1],
        lambda data: data[:60] + bytes([data[60] ^ 1]) + data[61:],
        lambda data: data[::-1],
        lambda data: data.replace(b"status 3", b"status 4", 1),
    ],
    ids=["empty", "torn", "flipped", "foreign", "newer"],
)
def test_an_unusable_file_is_ignored(damage: object, tmp_path: Path) -> None:
    path = tmp_path / "status.snapshot"
    path.write_bytes(damage(encode_snapshot(page().projection.state)))  # type: ignore[operator]
    assert reopened(path).projection.positions == {}
