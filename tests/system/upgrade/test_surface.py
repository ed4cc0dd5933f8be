"""A program that follows the last release's manual keeps working, unless the changelog says otherwise."""

from __future__ import annotations

import re
import shutil
import sys
from pathlib import Path

import pytest

from tests.system.upgrade.installation import print_surface
from tests.system.upgrade.releases import BREAKS, RELEASES, ROOT, recorded_surface
from tests.system.upgrade.surface import PACKAGES, Surface, find_breaks, parse_surface

pytestmark = pytest.mark.usefixtures("clean_environment")

CHANGES = [
    (
        "cli/main.py",
        r' +"ps": .*\n',
        "",
        "command garant ps: is gone",
    ),
    (
        "cli/audit/verify.py",
        '"--settle",',
        '"--wait",',
        "command garant verify: has lost --settle",
    ),
    (
        "services/billing/credits/api/review.py",
        '"/held"',
        '"/waiting"',
        "route billing GET /held: is gone",
    ),
    (
        "services/console/app.py",
        r'@app.get\("/events"\)',
        "",
        "route console GET /events: is gone",
    ),
    (
        "garant/client/billing/invoices.py",
        r" +void_reason: .*\n",
        "",
        "route billing GET /invoices answer: has lost void_reason",
    ),
    (
        "cli/local/settings.py",
        r" +maven_url: .*\n",
        "",
        "setting GARANT_MAVEN_URL: is gone",
    ),
    (
        "services/probe/metrics.py",
        r'\["outcome"\]',
        '["result"]',
        "metric garant_probe_results: has lost outcome",
    ),
    (
        "deploy/chart/values.schema.json",
        '"fullnameOverride"',
        '"name"',
        "chart schema: has lost fullnameOverride",
    ),
    (
        "garant/events/subscriptions.py",
        r" +language: .*\n",
        "",
        "event SubscriptionStarted: has lost language",
    ),
    (
        "garant/client/status/subscribers.py",
        "LIST_SUBSCRIBERS =",
        "READ_SUBSCRIBERS =",
        "python garant.client.status.subscribers: has lost LIST_SUBSCRIBERS",
    ),
    (
        "garant/replay.py",
        "def replay_journal",
        "def replay_kafka",
        "python garant.replay: has lost replay_journal",
    ),
]
"""In which file what is replaced by what, and what must be said about it."""


def read_surface_now() -> Surface:
    """In a process of its own, which may import another copy of the packages."""
    return parse_surface(print_surface(sys.executable))


@pytest.mark.slow
def test_the_last_release_has_lost_only_the_listed_breaks() -> None:
    """If this fails, put back what has gone. Add it to BREAKS only if users gain from the change."""
    assert set(find_breaks(recorded_surface(), read_surface_now())) == BREAKS.keys()


def test_the_changelog_names_each_break() -> None:
    since_release, _ = (ROOT / "CHANGELOG.md").read_text().split(f"\n## {RELEASES[-1]} ")
    assert [name for name in BREAKS.values() if f"`{name}`" not in since_release] == []


@pytest.mark.slow
def test_a_removal_of_each_kind_is_noticed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for folder in (*PACKAGES, "deploy/chart", "docs"):
        shutil.copytree(ROOT / folder, tmp_path / folder)
    for name, old, new, _ in CHANGES:
        text, count = re.subn(old, new, (tmp_path / name).read_text())
        assert count, f"{name} no longer has {old}"
        (tmp_path / name).write_text(text)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    breaks = find_breaks(recorded_surface(), read_surface_now())
    assert [said for *_, said in CHANGES if said not in breaks] == []


def test_what_is_added_and_what_is_no_longer_required_break_nothing() -> None:
    released = parse_surface("command garant x\t!--key --key\n")
    now = parse_surface("command garant x\t--json --key\ncommand garant y\t!argument0 argument0\n")
    assert find_breaks(released, now) == []
