"""A restore does not end the outages that monitors have reported."""

from unittest.mock import Mock

from click.testing import CliRunner

from cli.main import app
from garant.time import HOUR
from shared.clock import wall_clock
from shared.kafka.permissions import permission_missing
from shared.locations.monitors import REPEATS_STOPPED, Report, add_report
from tests.cli.kit.archives import archive, garant, other  # noqa: F401 - fixtures
from tests.kit.waiting import eventually
from tests.services.probe.kit.receiver import Receiver, location, target

# ruff: noqa: F811 - the fixtures are arguments


def test_a_monitor_votes_after_a_restore_as_it_did_before(topics, other, garant, archive, tmp_path):
    monitor, now = location("kuma", "json", repeats_every_s=600), wall_clock()
    ages = {"shop": 0, "silenced": HOUR, "over": HOUR}
    alerts = [add_report(None, monitor, Report(name, "down"), now - age) for name, age in ages.items()]
    alerts.append(add_report(alerts[-1], monitor, Report("over", "up"), now))
    Receiver(topics, tmp_path).configure(monitor, *(target(name, "kuma") for name in ages), *alerts)
    assert not garant("archive", "write", archive).error

    receiver = Receiver(other(), tmp_path)
    assert not garant("archive", "restore", archive).error
    votes = {"shop": ("down", "reported by another monitor"), "silenced": ("unknown", REPEATS_STOPPED)}
    try:
        receiver.start()
        assert receiver.as_monitor("kuma").status == 200
        eventually(lambda: receiver.votes("kuma") == votes | {"over": ("up", None)})
    finally:
        receiver.kill()


def test_a_backup_that_may_not_read_the_open_outages_says_so(topics, archive, monkeypatch, tmp_path):
    monkeypatch.setenv("GARANT_HOME", str(tmp_path / "home"))
    refusal = permission_missing(topics, "read probe.locations")
    monkeypatch.setattr("cli.archive.snapshots.read_topic", Mock(side_effect=refusal))
    result = CliRunner().invoke(app, ["archive", "write", archive])
    assert result.exit_code == 0
    assert f"their open outages are left out. {refusal}" in result.stderr
