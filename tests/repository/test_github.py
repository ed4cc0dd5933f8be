"""The files in .github agree with the rest of the repository. `actionlint`, in .ci/run, checks their form."""

import re
import tomllib
from itertools import chain
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[2]


def read(name):
    return yaml.safe_load((ROOT / ".github" / name).read_text())


def test_dependabot_ignores_the_exact_pins_and_nothing_else():
    file = tomllib.loads((ROOT / "pyproject.toml").read_text())
    project, groups = file["project"], file["dependency-groups"]
    required = chain(project["dependencies"], *project["optional-dependencies"].values(), *groups.values())
    pinned = {re.match(r"[\w.-]+", one)[0] for one in required if "==" in one.partition(";")[0]}
    (updates,) = (one for one in read("dependabot.yml")["updates"] if one["package-ecosystem"] == "uv")
    assert pinned >= {"msgspec", "tzdata"}
    assert sorted(updates["ignore"], key=str) == [{"dependency-name": name} for name in sorted(pinned)]


def test_workflows_only_call_targets_of_the_makefile():
    target = "|".join(re.findall(r"^\.PHONY: (\S+)", (ROOT / "Makefile").read_text(), re.M))
    jobs = [job for file in (ROOT / ".github/workflows").iterdir() for job in read(file)["jobs"].values()]
    commands = [step["run"] for job in jobs for step in job.get("steps", ()) if "run" in step]
    assert commands
    assert [one for one in commands if not re.fullmatch(f"make( ({target}))+", one)] == []


def test_github_tests_the_oldest_and_the_newest_python():
    versions = re.search(r"^OLDEST=(\S+) NEWEST=(\S+)", (ROOT / ".ci/run").read_text(), re.M).groups()
    assert read("workflows/test.yml")["jobs"]["test"]["strategy"]["matrix"]["python"] == list(versions)
