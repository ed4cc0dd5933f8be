"""Which cluster .ci/run takes. Docker, kind and make are stand-ins, so no cluster starts."""

import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason=".ci/run is for Linux")


@pytest.fixture(autouse=True)
def on_a_third_commit(checkout):
    (checkout.folder / "tests/deploy/cluster").mkdir(parents=True)
    for name in ("backup", "upgrade"):
        (checkout.folder / f"tests/deploy/cluster/test_{name}.py").touch()
    for name in ("actionlint", "cc", "date", "docker", "go", "micromamba"):
        checkout.stand_in(name)
    checkout.stand_in("git", 'if [ "$1" = rev-list ]; then echo 3; else echo abcdef12 2027-01-01; fi')
    checkout.stand_in("dpkg-query", "echo installed")
    checkout.stand_in("make", '[ "$1" != test-cluster ] || echo "$KUBECONFIG, $PYTHON_IMAGE, $CLUSTER_LOAD"')


def test_kind_makes_a_cluster_for_this_run_alone(checkout):
    checkout.stand_in("kind", 'touch "$6"')
    done = checkout.run(".ci/run")
    assert done.returncode == 0, done.stderr
    create, test, delete = checkout.calls("kind", "make test-cluster")
    name, kubeconfig = create.split()[4], create.split()[6]
    assert create.startswith("kind create cluster --name garant-ci-")
    assert test.endswith("tests/deploy/cluster/test_upgrade.py")
    assert f"{kubeconfig}, python:3.14-slim-bookworm, kind load docker-image --name {name}\n" in done.stdout
    assert delete == f"kind delete cluster --name {name} --kubeconfig {kubeconfig}"
    assert not Path(kubeconfig).exists()
    assert "LEFT OUT" not in done.stdout


@pytest.mark.parametrize(("program", "word"), [("kind", "create"), ("make", "test-cluster")])
def test_kinds_cluster_is_deleted_after_a_failure(checkout, program, word):
    checkout.stand_in("kind")
    checkout.stand_in(program, f'[ "$1" != {word} ]')
    assert checkout.run(".ci/run cluster-backup").returncode == 1
    assert checkout.calls("kind")[-1].startswith("kind delete cluster --name garant-ci-")


def test_a_given_cluster_is_preferred_and_kept(checkout):
    checkout.stand_in("kind")
    done = checkout.run("touch mine && KUBECONFIG=mine CLUSTER_LOAD=load .ci/run cluster-backup")
    assert "mine, python:3.14-slim-bookworm, load\n" in done.stdout
    assert checkout.calls("kind") == []
    assert (checkout.folder / "mine").exists()


@pytest.mark.parametrize(
    ("asked", "turns"), [("", "cluster-upgrade"), ("all", "cluster-backup cluster-upgrade")]
)
def test_without_a_cluster_the_run_passes_and_names_what_it_left_out(checkout, asked, turns):
    done = checkout.run(f".ci/run {asked}")
    assert done.returncode == 0, done.stderr
    assert done.stdout.splitlines()[-1].startswith(f"== LEFT OUT: {turns}, because there is no cluster")
    assert "make check" in checkout.calls("make")


def test_without_a_cluster_a_turn_that_was_asked_for_fails_at_once(checkout):
    done = checkout.run(".ci/run cluster-backup")
    assert done.returncode == 1
    assert "Install kind" in done.stderr
    assert checkout.calls("make") == []
