"""Charts that differ from the one of this work tree: of other rules, and of the last release."""

from __future__ import annotations

import re
import shutil
import tempfile
from pathlib import Path

from services.sla.projections.rules_version import RULES_VERSION
from tests.deploy.cluster.kube import Failed, run

ROOT = Path(__file__).resolve().parents[3]
OTHER_RULES = RULES_VERSION + 1
RELEASE, RELEASE_COMMIT = "0.6.0", "de7c8b39136a39669d9805f49e3eba3fe197b9e7"
"""What an upgrade starts from."""


def with_other_rules(chart: Path, rules: int = OTHER_RULES) -> Path:
    """A copy of `chart` that installs rules `rules`."""
    copy = _copy(chart)
    _rewrite(copy / "rules.yaml", r"^rulesVersion: \d+", f"rulesVersion: {rules}")
    return copy


def with_variable_twice(chart: Path, component: str, name: str) -> Path:
    """A copy of `chart` that keeps its own variable `name` of `component` beside the one of `extraEnv`.
    Charts up to 0.4.0 installed both, and later charts keep both in such an installation."""
    copy = _copy(chart)
    is_chosen = f'and (eq (first .).component "{component}") (eq (last .) "{name}")'
    _rewrite(
        copy / "templates" / "_env.tpl",
        r'^\{\{- define "garant.isInstalledTwice" -\}\}$',
        r"\g<0>{{- if " + is_chosen + " }}true{{ end -}}",
    )
    return copy


def check_out_release(folder: Path, repository: Path = ROOT) -> Path:
    """Makes the empty `folder` a clone at the last release. Raises Failed where git lacks its commit."""
    if run(["git", "-C", str(repository), "cat-file", "-e", RELEASE_COMMIT], check=False).status:
        raise Failed(
            f"the upgrade starts from release {RELEASE}, but git in {repository} has no commit "
            f"{RELEASE_COMMIT}: run `git fetch --unshallow`, or test in a clone with the whole history"
        )
    # Not an archive: the images' build asks git for their revision.
    run(["git", "clone", "--quiet", "--shared", "--no-checkout", str(repository), str(folder)])
    run(["git", "-C", str(folder), "switch", "--quiet", "--detach", RELEASE_COMMIT])
    return folder


def _copy(chart: Path) -> Path:
    folder = Path(tempfile.mkdtemp(prefix="garant-chart-")) / "garant"
    shutil.copytree(chart, folder)
    return folder


def _rewrite(path: Path, pattern: str, line: str) -> None:
    text, times = re.subn(pattern, line, path.read_text(), flags=re.M)
    assert times == 1, f"{path} has no line like {pattern}"
    path.write_text(text)
