"""The images that are tried: those that CLUSTER_IMAGES names, or built here and given to the cluster.

CLUSTER_IMAGES           REGISTRY:TAG of images the cluster has: "localhost:0.1.0" is localhost/garant:0.1.0;
                         of `garant` also TAG-next (the same under another name) and TAG-rules (other rules)
CLUSTER_PREVIOUS_IMAGES  REGISTRY:TAG of the last release's images
CLUSTER_LOAD             otherwise: the command that gives the cluster the images named behind it
PYTHON_IMAGE             the base image to build on
"""

from __future__ import annotations

import os
import py_compile
import re
import shlex
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

from tests.deploy.cluster.kube import Failed, run
from tests.deploy.cluster.other_charts import OTHER_RULES, RELEASE, RELEASE_COMMIT, ROOT
from tests.kit.containers import run_to_end

BUILD = ROOT / "deploy" / "images" / "build.py"
INSTALLED = ("garant", "garant-trial")
NEXT, RULES = "-next", "-rules"


class Images(NamedTuple):
    """Names of images that the cluster has."""

    registry: str
    tag: str

    @property
    def tests(self) -> str:
        return f"{self.registry}/garant-tests:{self.tag}"

    def values(self) -> list[str]:
        """Helm's arguments that choose them."""
        return [*self.version(""), "--set-string", f"trial.image.repository={self.registry}/garant-trial"]

    def version(self, suffix: str) -> list[str]:
        """Helm's arguments that choose a version of the services, and leave a trial's Kafka as it is."""
        chosen = {
            "image.repository": f"{self.registry}/garant",
            "image.tag": f"{self.tag}{suffix}",
            "trial.image.tag": self.tag,
        }
        return [word for name, value in chosen.items() for word in ("--set-string", f"{name}={value}")]


def named(variable: str) -> Images | None:
    """The images that an environment variable names; None where they are to be built. Raises Failed."""
    told = os.environ.get(variable, "")
    if not told:
        return None
    registry, _, tag = told.rpartition(":")
    if not registry or not tag or "/" in tag:
        raise Failed(f"{variable} is {told!r}: name a registry and a tag, as in localhost:{RELEASE}")
    return Images(registry, tag)


def images() -> Images:
    """The images to try, in the cluster when this returns. Raises Failed."""
    if (told := named("CLUSTER_IMAGES")) is not None:
        return told
    load, built = _load_command("CLUSTER_IMAGES"), Images("localhost", "test")
    names = _build(BUILD, built, *INSTALLED, "garant-tests")
    make_others(names[0])
    run([*load, *names, names[0] + NEXT, names[0] + RULES], within_s=900)
    return built


def released_images(sources: Path) -> Images:
    """Those of the last release, cloned at `sources`; in the cluster when this returns. Raises Failed."""
    if (told := named("CLUSTER_PREVIOUS_IMAGES")) is not None:
        return told
    load, built = _load_command("CLUSTER_PREVIOUS_IMAGES"), Images("localhost", f"git-{RELEASE_COMMIT[:8]}")
    run([*load, *_build(sources / BUILD.relative_to(ROOT), built, *INSTALLED)], within_s=900)
    return built


def _load_command(instead_of: str) -> list[str]:
    if not (load := shlex.split(os.environ.get("CLUSTER_LOAD", ""))):
        raise Failed(
            f"name images that the cluster has ({instead_of}=localhost:{RELEASE}), or the command that "
            "gives it the ones built here (CLUSTER_LOAD)"
        )
    return load


def _build(script: Path, built: Images, *names: str) -> list[str]:
    """Returns the images' whole names."""
    chosen = ["--registry", built.registry, "--tag", built.tag, *(f"--only={name}" for name in names)]
    run([sys.executable, str(script), *chosen], within_s=1_800)
    return [f"{built.registry}/{name}:{built.tag}" for name in names]


def make_others(image: str) -> None:
    """Makes of `image` one under another name, and one of other rules."""
    run(["docker", "tag", image, image + NEXT])
    asked = "import services.sla.projections.rules_version as rules; print(rules.__file__, rules.__cached__)"
    source, compiled = run_to_end(image, "-c", asked, entrypoint="python").split()
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        text = (ROOT / "services/sla/projections/rules_version.py").read_text()
        changed = re.sub(r"^(RULES_VERSION\b.*=) \d+", rf"\1 {OTHER_RULES}", text, flags=re.M)
        (folder / "rules.py").write_text(changed)
        # An image's byte code is never compared with its source.
        py_compile.compile(
            str(folder / "rules.py"),
            str(folder / "rules.pyc"),
            source,
            doraise=True,
            invalidation_mode=py_compile.PycInvalidationMode.UNCHECKED_HASH,
        )
        copies = f"COPY rules.py {source}\nCOPY rules.pyc {compiled}\n"
        (folder / "Dockerfile").write_text(f"FROM {image}\n{copies}")
        run(["docker", "build", "--tag", image + RULES, name], within_s=600)
