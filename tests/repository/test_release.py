"""What `make release` publishes, and when it publishes nothing. Docker, Helm, uv and gh are stand-ins."""

import re
import sys

import pytest
import yaml

VERSION = "1.2.3"
RELEASE = f"GITHUB_REPOSITORY=Some-One/Fork TAG=v{VERSION} make VENV=. release"
REGISTRY = "ghcr.io/some-one/fork"
BASE = "python@sha256:" + "a" * 64
PUBLISHING = ("docker push", "helm push", "gh release create", "gh release upload")


def set_version(checkout, name, key, version):
    file = checkout.folder / name
    file.write_text(re.sub(rf'(?m)^({key}\W+)[^"\s]+', rf"\g<1>{version}", file.read_text()))
    (checkout.folder / ".runnable").touch()


def set_versions(checkout, package, chart):
    set_version(checkout, "pyproject.toml", "version", package)
    set_version(checkout, "deploy/chart/Chart.yaml", "version", chart)
    set_version(checkout, "deploy/chart/Chart.yaml", "appVersion", package)


@pytest.fixture(autouse=True)
def programs(checkout):
    set_versions(checkout, VERSION, VERSION)
    checkout.stand_in("python", f'exec "{sys.executable}" "$@"')
    checkout.stand_in("docker", f"echo {BASE}")
    checkout.stand_in("helm", '[ "$1" != package ] || cp "$2/values.yaml" packaged.yaml')
    checkout.stand_in("gh", '[ "$2" != view ]')
    checkout.stand_in("git")
    checkout.stand_in("uv")


def test_a_release_goes_under_the_repositorys_name_and_its_chart_uses_its_images(checkout):
    done = checkout.run(RELEASE)
    assert done.returncode == 0, done.stderr
    *images, chart, wheels = checkout.calls(*PUBLISHING)
    values = yaml.safe_load((checkout.folder / "packaged.yaml").read_text())
    defaults = [values["image"]["repository"], values["trial"]["image"]["repository"]]
    assert defaults == [f"{REGISTRY}/garant", f"{REGISTRY}/garant-trial"]
    assert images == [f"docker push {one}:{VERSION}" for one in defaults]
    assert chart == f"helm push dist/garant-{VERSION}.tgz oci://{REGISTRY}/charts"
    assert wheels.startswith(f"gh release create v{VERSION} ")
    assert re.findall(r"dist/(\w+)\S+\.whl", wheels) == ["garant", "garant_client"]
    assert checkout.calls("docker pull python:3.")
    assert [f"PYTHON_IMAGE={BASE}" in one for one in checkout.calls("docker build")] == [True, True]


def test_a_release_that_exists_already_gets_the_wheels(checkout):
    checkout.stand_in("gh")
    checkout.run(RELEASE)
    assert checkout.calls(*PUBLISHING)[-1].startswith(f"gh release upload v{VERSION} dist/")


@pytest.mark.parametrize(
    ("name", "key"),
    [
        ("pyproject.toml", "version"),
        ("deploy/chart/Chart.yaml", "version"),
        ("deploy/chart/Chart.yaml", "appVersion"),
    ],
)
def test_nothing_is_published_if_a_version_differs_from_the_tag(checkout, name, key):
    set_version(checkout, name, key, "0.0.1")
    assert f"{key} in {name} is 0.0.1" in checkout.run(RELEASE).stderr
    assert checkout.calls(*PUBLISHING) == []


def test_a_development_version_is_not_published_as_its_release(checkout):
    set_versions(checkout, "1.2.3.dev0", "1.2.3-dev.0")
    assert "version in pyproject.toml is 1.2.3.dev0" in checkout.run(RELEASE).stderr
    assert checkout.calls(*PUBLISHING) == []


def test_a_development_version_is_pushed_with_a_chart_in_semver(checkout):
    set_versions(checkout, "1.2.3.dev0", "1.2.3-dev.0")
    done = checkout.run("make VENV=. push TAG=v1.2.3.dev0 REGISTRY=registry.example")
    assert done.returncode == 0, done.stderr
    assert checkout.calls(*PUBLISHING) == [
        "docker push registry.example/garant:1.2.3.dev0",
        "docker push registry.example/garant-trial:1.2.3.dev0",
        "helm push dist/garant-1.2.3-dev.0.tgz oci://registry.example/charts",
    ]


def test_nothing_is_published_if_the_last_image_cannot_be_built(checkout):
    checkout.stand_in("docker", f'echo {BASE}; [ "$3" != garant-trial ]')
    assert checkout.run(RELEASE).returncode != 0
    assert checkout.calls("docker", "helm", "gh")[-1].startswith("docker build --target garant-trial")
