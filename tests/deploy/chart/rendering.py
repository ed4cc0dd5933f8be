"""The chart rendered by Helm itself, without a cluster."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any

import yaml

from tests.deploy.cluster.kube import find_tool

ROOT = Path(__file__).parents[3]
CHART = ROOT / "deploy" / "chart"
VALUES = Path(__file__).parent / "values"
EVERY_VALUES = ("trial", "production", "everything")
RELEASE = "garant"
Object = dict[str, Any]
HELM = os.environ.get("HELM") or find_tool("helm")
_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
"""Python's own parser takes longer for a rendering than Helm does."""


def run(*argv: str) -> subprocess.CompletedProcess[str]:
    """Helm's own answer."""
    return subprocess.run([HELM, *argv], capture_output=True, text=True, check=False)


@cache
def render(values: str = "trial", *options: str, release: str = RELEASE) -> tuple[Object, ...]:
    """Every object of the chart with tests/deploy/chart/values/VALUES.yaml and more `options` of `helm
    template`. Do not change what is returned: it is shared."""
    return objects_of(_template(values, options, release))


def objects_of(answer: subprocess.CompletedProcess[str]) -> tuple[Object, ...]:
    """The objects that `helm template` has printed."""
    assert answer.returncode == 0, answer.stderr
    return tuple(one for one in yaml.load_all(answer.stdout, _LOADER) if one)


def refusal(values: str, *options: str) -> str:
    """What Helm says where it refuses the values; empty where it takes them."""
    answer = _template(values, options, RELEASE)
    return answer.stderr if answer.returncode else ""


@cache
def _template(values: str, options: tuple[str, ...], release: str) -> subprocess.CompletedProcess[str]:
    file = str(VALUES / f"{values}.yaml")
    return run("template", release, str(CHART), "--namespace", "garant", "--values", file, *options)


def examples(page: str) -> list[str]:
    """The YAML blocks of a page of the manual, with its placeholders filled in."""
    text = (ROOT / "docs" / page).read_text().replace("sha256:...", "sha256:" + "0" * 64)
    return re.findall(r"```yaml\n(.*?)```", text.replace('"..."', "x" * 32), re.DOTALL)


def write_example(page: str, file: Path, index: int = 0) -> str:
    """Writes one of the page's `examples` to a file, and returns the file's path."""
    file.write_text(examples(page)[index])
    return str(file)


def of_kind(objects: tuple[Object, ...], *kinds: str) -> list[Object]:
    """Those of the kinds."""
    return [one for one in objects if one["kind"] in kinds]


def named(objects: tuple[Object, ...], kind: str, name: str) -> Object:
    """The one of the kind and the name."""
    return next(one for one in of_kind(objects, kind) if one["metadata"]["name"] == name)


def pods(objects: tuple[Object, ...]) -> Iterator[tuple[str, Object]]:
    """Every pod that is made: what it is called, its metadata and its spec."""
    for one in objects:
        name = f"{one['kind']} {one['metadata']['name']}"
        if one["kind"] == "Pod":
            yield name, one
        elif one["kind"] == "CronJob":
            yield name, one["spec"]["jobTemplate"]["spec"]["template"]
        elif "template" in one.get("spec", {}):
            yield name, one["spec"]["template"]


def component(one: Object) -> str:
    """What an object or pod belongs to."""
    return str(one["metadata"]["labels"]["app.kubernetes.io/component"])
