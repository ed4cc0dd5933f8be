"""From the last release to this work tree and back, while events are told: nothing lost, nothing twice."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.deploy.cluster.images import Images, released_images
from tests.deploy.cluster.installed import CHART, COMPONENTS, HelmRelease
from tests.deploy.cluster.kube import Failed, run
from tests.deploy.cluster.other_charts import RELEASE, RELEASE_COMMIT, check_out_release, with_variable_twice
from tests.deploy.cluster.table import Found
from tests.system.upgrade.releases import ROOT, list_migrations

LOAD = {"results": 100, "events": 10, "targets": 40}
REPEATED_VARIABLE = '--set-json=billing.extraEnv=[{"name": "GARANT_LOG_LEVEL", "value": "warning"}]'


@pytest.fixture(scope="module")
def sources(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return check_out_release(tmp_path_factory.mktemp("release"))


@pytest.fixture(scope="module")
def released(sources: Path) -> Images:
    return released_images(sources)


@pytest.fixture(scope="module")
def upgraded(images: Images, sources: Path, released: Images) -> Iterator[HelmRelease]:
    """A trial of the release's chart and images, with a witness of this work tree. Billing has a variable
    twice, as if the trial had come from 0.4.0."""
    chart = with_variable_twice(sources / "deploy" / "chart", "billing", "GARANT_LOG_LEVEL")
    made = HelmRelease("upgrade", images)
    made.install(*released.values(), REPEATED_VARIABLE, chart=chart)
    (billing,) = made.kube.json("get", "deployment/garant-billing")["spec"]["template"]["spec"]["containers"]
    assert [one["name"] for one in billing["env"]].count("GARANT_LOG_LEVEL") == 2
    made.witness.start()
    yield made
    made.remove()


def test_an_upgrade_from_the_last_release_keeps_everything(
    upgraded: HelmRelease, images: Images, released: Images, found: Found
) -> None:
    found.figures["upgraded from"] = f"{RELEASE} ({RELEASE_COMMIT[:8]})"
    assert released != images
    assert _running(upgraded) == {released}
    _told_while(upgraded, "up", lambda: upgraded.helm.upgrade(CHART, *images.values()))
    assert _running(upgraded) == {images}


def test_a_variable_that_replaces_one_of_the_chart_survives_the_upgrade(upgraded: HelmRelease) -> None:
    """The installation lists both variables, and a patch that removes one of them removes both."""
    asked = "import os; print(os.environ.get('GARANT_LOG_LEVEL'))"
    assert upgraded.kube.python("deployment/garant-billing", asked).strip() == "warning"


def test_a_rollback_keeps_everything(
    upgraded: HelmRelease, images: Images, released: Images, sources: Path
) -> None:
    """A release refuses databases that later migrations have changed, and the upgraded pods work on. The
    manual's command then lets Helm forget the attempt."""

    def be_refused() -> None:
        (forget,), revision = _read_kubectl_commands("upgrade.md"), upgraded.helm.revision
        with pytest.raises(Failed, match="a newer one has used it"):
            upgraded.helm.rollback()
        upgraded.kube(*forget)
        assert upgraded.helm.revision == revision

    is_migrated = list_migrations(sources) != list_migrations(ROOT)
    _told_while(upgraded, "back", be_refused if is_migrated else upgraded.helm.rollback)
    assert _running(upgraded) == {images if is_migrated else released}


def test_an_upgrade_starts_the_services_that_the_manuals_commands_have_stopped(upgraded, images):
    scale, wait = _read_kubectl_commands("upgrade-steps.md")

    def stop_and_upgrade():
        upgraded.kube(*scale)
        upgraded.kube(*wait)
        left = {pod.component for pod in upgraded.kube.pods()} & set(COMPONENTS)
        assert left == {one for one in COMPONENTS if one.startswith("trial-")}
        upgraded.helm.upgrade(CHART, *images.values())

    _told_while(upgraded, "stopped", stop_and_upgrade)
    assert _running(upgraded) == {images}


def test_a_clone_without_the_release_is_told_how_to_get_it(tmp_path: Path) -> None:
    run(["git", "init", str(tmp_path)])
    with pytest.raises(Failed, match=f"has no commit {RELEASE_COMMIT}: run `git fetch --unshallow`"):
        check_out_release(tmp_path / "release", tmp_path)


def _read_kubectl_commands(page):
    text = (ROOT / "docs/operations" / page).read_text().replace("\\\n", "")
    return [shlex.split(one) for one in re.findall(r"^    kubectl (.*)", text, re.M)]


def _running(trial: HelmRelease) -> set[Images]:
    names = {pod.image for pod in trial.kube.pods() if pod.component in COMPONENTS}
    return {Images(name.rpartition("/")[0], name.rpartition(":")[2]) for name in names}


def _told_while(trial: HelmRelease, fault: str, change: Callable[[], object]) -> None:
    secrets = _secrets(trial)
    trial.witness.ask("prepare", fault=fault, stories=3, seed=1)
    trial.witness.ask("begin", fault=fault, **LOAD)
    change()
    trial.kube.wait_ready()
    trial.witness.ask("end")
    said = trial.witness.ask("verify")
    assert said["errors"] == []
    assert said["counts"]["credits"] > 0
    after = _secrets(trial)
    kept = after.keys() & secrets.keys()  # a release can bring a component with a Secret of its own
    assert kept in (after.keys(), secrets.keys())
    assert all(after[name] == secrets[name] for name in kept), "a trial keeps its passwords"


def _secrets(trial: HelmRelease) -> dict[str, object]:
    items = trial.kube.json("get", "secrets", "--selector=app.kubernetes.io/instance=garant")["items"]
    return {one["metadata"]["name"]: one["data"] for one in items}
