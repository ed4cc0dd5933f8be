#!/usr/bin/env python3
"""Builds Garant's images with Docker. Needs only Python and a Docker daemon.

deploy/images/build.py                          garant, garant-trial and garant-tests, tagged `dev`
deploy/images/build.py --only garant --tag 0.1.0 --registry registry.example/garant
deploy/images/build.py --release --tag 0.1.0 --registry ... --base python:3.14-slim-bookworm@sha256:...
deploy/images/build.py --chart dist --tag 0.1.0 --registry ...      the chart for those images; needs Helm
"""

from __future__ import annotations

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
IMAGES = ("garant", "garant-trial", "garant-tests")
BASE = "python:3.14-slim-bookworm"


class Refused(Exception):
    """What was asked for must not be built; the message says what to change."""


def options(arguments: Sequence[str]) -> argparse.Namespace:
    """What was asked for. Raises Refused for a release that could not be built again."""
    found = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    found.add_argument("--tag", default="dev", help="of every image (dev)")
    found.add_argument("--registry", default="localhost", help="before the images' names (localhost)")
    found.add_argument("--base", default=os.environ.get("PYTHON_IMAGE", BASE), help=f"base image ({BASE})")
    found.add_argument("--only", choices=IMAGES, action="append", help="only this image; may be repeated")
    found.add_argument("--no-cache", action="store_true", help="build every layer anew")
    found.add_argument("--rules-version", type=int, help="pretend other rules: for testing an upgrade")
    found.add_argument("--release", action="store_true", help="refuse what could not be built again")
    found.add_argument("--chart", metavar="FOLDER", help="build no image, but package the chart for them")
    chosen = found.parse_args(arguments)
    if chosen.release:
        check_release(chosen.base, chosen.tag)
    if chosen.chart:
        check_version(chosen.tag)
    return chosen


def check_release(base: str, tag: str) -> None:
    """Raises Refused for a base that is not named by digest, a tag that moves, or changed files."""
    if not re.search(r"@sha256:[0-9a-f]{64}$", base):
        raise Refused(
            f"--base {base} can be another image tomorrow: name it by digest, as `docker buildx imagetools "
            f"inspect {BASE}` shows it (--base {BASE}@sha256:...)."
        )
    if tag in ("latest", "dev"):
        raise Refused(f"--tag {tag} is no version: a release is tagged with it (--tag 0.1.0).")
    if _git("status", "--porcelain"):
        raise Refused("The work tree has changes: commit them, so that the image can be built again.")


def check_version(tag: str) -> None:
    """Raises Refused unless the wheels, the chart and the chart's images all have the version `tag`."""
    chart = "deploy/chart/Chart.yaml"
    for path, key, wanted in (
        ("pyproject.toml", "version", tag),
        (chart, "version", tag.replace(".dev", "-dev.")),  # Helm needs SemVer: 1.2.3.dev0 is 1.2.3-dev.0
        (chart, "appVersion", tag),
    ):
        if (version := _written(path, rf'^{key} ?[=:] "?([^"\s]+)')) != wanted:
            raise Refused(f"The tag says {wanted}, but {key} in {path} is {version}: make them agree.")


def package_chart(registry: str, folder: str) -> int:
    """Packages a copy of the chart whose default images are in `registry`. Returns Helm's exit status."""
    with tempfile.TemporaryDirectory() as temporary:
        chart = shutil.copytree(ROOT / "deploy/chart", Path(temporary, "garant"))
        values = chart / "values.yaml"
        values.write_text(values.read_text().replace("repository: localhost/", f"repository: {registry}/"))
        return subprocess.run(["helm", "package", chart, "--destination", folder]).returncode


def rules_version() -> str:
    """The number of services/sla/projections/rules_version.py."""
    return _written("services/sla/projections/rules_version.py", r"^RULES_VERSION\b.*?=\s*(\d+)")


def _written(path: str, pattern: str) -> str:
    return re.findall(pattern, (ROOT / path).read_text(), re.M)[0]


def command(chosen: argparse.Namespace, image: str) -> list[str]:
    """How Docker builds `image`."""
    arguments = {
        "PYTHON_IMAGE": chosen.base,
        "BASE_NAME": chosen.base,
        "VERSION": _written("pyproject.toml", r'^version = "(.*)"'),
        "REVISION": _git("rev-parse", "HEAD") or "unknown",
        "RULES_VERSION": str(chosen.rules_version or rules_version()),
        "SOURCE_DATE_EPOCH": _git("log", "-1", "--format=%ct") or "0",
    }
    words = ["docker", "build", "--target", image, "--tag", f"{chosen.registry}/{image}:{chosen.tag}"]
    words += ["--file", str(ROOT / "deploy/images/Dockerfile")]
    for name, value in arguments.items():
        words += ["--build-arg", f"{name}={value}"]
    return [*words, *(["--no-cache"] if chosen.no_cache else []), str(ROOT)]


def main(arguments: Sequence[str]) -> int:
    """Builds what was asked for and prints the images' names."""
    try:
        chosen = options(arguments)
    except Refused as refused:
        print(f"error: {refused}", file=sys.stderr)
        return 1
    if chosen.chart:
        return package_chart(chosen.registry, chosen.chart)
    for image in chosen.only or IMAGES:
        done = subprocess.run(command(chosen, image), env={**os.environ, "DOCKER_BUILDKIT": "1"})
        if done.returncode != 0:
            return done.returncode
        print(f"{chosen.registry}/{image}:{chosen.tag}")
    return 0


def _git(*words: str) -> str:
    done = subprocess.run(["git", "-C", str(ROOT), *words], capture_output=True, text=True)
    return done.stdout.strip()


if __name__ == "__main__":
    raise SystemExit(main(sys.argv[1:]))
