"""The chart as Argo CD and Flux get it, and the order in which Argo CD applies it."""

import shutil
from itertools import groupby
from pathlib import Path

import yaml

from tests.deploy.chart.rendering import CHART, examples

GUIDE = "operations/gitops.md"
PHASES = ("PreSync", "Sync", "PostSync")
_HELM_PHASES = {
    "pre-install": "PreSync",
    "pre-upgrade": "PreSync",
    "post-install": "PostSync",
    "post-upgrade": "PostSync",
}


def documented(kind):
    """The `spec` of the guide's object of this kind."""
    objects = (found for block in examples(GUIDE) for found in yaml.safe_load_all(block))
    return next(found["spec"] for found in objects if found.get("kind") == kind)


def copy_chart(folder):
    """Copies only the chart's folder, and drops symbolic links as Flux does."""

    def links(parent, names):
        return [name for name in names if Path(parent, name).is_symlink()]

    return shutil.copytree(CHART, folder / "chart", ignore=links)


def is_hook(manifest):
    return bool(
        {"helm.sh/hook", "argocd.argoproj.io/hook"} & set(manifest["metadata"].get("annotations", ()))
    )


def waves(objects):
    """Groups the objects in the order of a sync. Argo CD applies a group when the one before is healthy."""
    applied = sorted(filter(_phase_and_wave, objects), key=_phase_and_wave)
    return [list(group) for _, group in groupby(applied, _phase_and_wave)]


def _phase_and_wave(manifest):
    """None for a hook that Argo CD ignores, such as Helm's test. Its own annotations win over Helm's."""
    annotations = manifest["metadata"].get("annotations", {})
    phases = {annotations.get("argocd.argoproj.io/hook", "Sync")}
    if "helm.sh/hook" in annotations and "argocd.argoproj.io/hook" not in annotations:
        phases = {_HELM_PHASES.get(event) for event in annotations["helm.sh/hook"].split(",")}
    wave = int(annotations.get("argocd.argoproj.io/sync-wave", annotations.get("helm.sh/hook-weight", 0)))
    return next(((index, wave) for index, phase in enumerate(PHASES) if phase in phases), None)
