"""Every imported package is declared: one that only comes along with another can go away with its update."""

from __future__ import annotations

import ast
import re
import sys
import tomllib
from collections.abc import Iterable, Iterator
from functools import cache
from importlib.metadata import distributions
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow  # `make check` runs these, too

ROOT = Path(__file__).resolve().parents[2]
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())
RUNTIME = PROJECT["project"]["dependencies"]
OURS = {"cli", "garant", "services", "shared", "tests", "bench"}
IN_OTHER_ENVIRONMENTS = {
    "deploy/client/hatch_build.py",
    "tests/system/connectors/tryton_data.py",
    "tests/services/console/kit/identity_provider.py",
}
"""Run by the Python of an isolated build, or of a server that the tests install."""


def test_the_product_imports_only_what_it_depends_on() -> None:
    assert find_undeclared(sources("cli", "garant", "services", "shared"), RUNTIME) == []


def test_the_package_garant_imports_only_what_garant_client_depends_on() -> None:
    client = tomllib.loads((ROOT / "deploy/client/pyproject.toml").read_text())["project"]
    declared = [*client["dependencies"], *client["optional-dependencies"]["models"]]
    assert find_undeclared(sources("garant"), declared) == []


def test_tests_and_tools_import_only_what_is_declared_for_development() -> None:
    declared = [
        *RUNTIME,
        *PROJECT["project"]["optional-dependencies"]["local"],
        *PROJECT["dependency-groups"]["dev"],
    ]
    assert find_undeclared(sources("tests", "bench", "deploy"), declared) == []


def test_an_undeclared_package_is_noticed_also_inside_a_function_or_a_shared_namespace() -> None:
    text = "import json, yaml\nfrom opentelemetry import sdk, trace\ndef f():\n    import certifi, no_such\n"
    assert find_undeclared({"a.py": text}, ["PyYAML>=6", "opentelemetry-sdk"]) == [
        "a.py: certifi",
        "a.py: no_such (not installed)",
        "a.py: opentelemetry-api",
    ]


def test_every_locked_package_has_a_wheel_for_the_default_python_on_each_machine() -> None:
    """Without one, installing needs a compiler."""
    machines = ("manylinux.*x86_64", "manylinux.*aarch64", "macosx.*(arm64|universal2)")
    minor, lacking = int((ROOT / ".python-version").read_text().removeprefix("3.")), []
    for package in tomllib.loads((ROOT / "uv.lock").read_text())["package"]:
        wheels = " ".join(wheel["url"].rpartition("/")[2] for wheel in package.get("wheels", ()))
        for machine in machines:
            older = "|".join(str(one) for one in range(2, minor + 1))
            python = rf"py3(\d*|\.py3\d*)-none|cp3{minor}-cp3{minor}|cp3({older})-abi3(\.abi3t)?"
            if not re.search(rf"[-.]({python})-(any|{machine.replace('.*', '[^ ]*')})", wheels):
                lacking.append(f"{package['name']}: 3.{minor} on {machine}")
    assert [one for one in lacking if not one.startswith(("garant:", "pywin32:"))] == []  # Windows only


def sources(*folders: str) -> dict[str, str]:
    files = {str(file.relative_to(ROOT)): file for one in folders for file in (ROOT / one).rglob("*.py")}
    return {name: file.read_text() for name, file in files.items() if name not in IN_OTHER_ENVIRONMENTS}


def find_undeclared(texts: dict[str, str], requirements: Iterable[str]) -> list[str]:
    declared = {normalized(re.match(r"[\w.-]+", one)[0]) for one in requirements}
    return sorted(
        {
            f"{name}: {' or '.join(sorted(providers))}"
            for name, text in texts.items()
            for module in imported(text)
            if not (providers := find_providers(module)) & declared
        }
    )


def imported(text: str) -> Iterator[str]:
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.Import | ast.ImportFrom):
            prefix = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
            names = (prefix + alias.name for alias in node.names)
            yield from (one for one in names if one.split(".")[0] not in OURS | sys.stdlib_module_names)


def find_providers(module: str) -> set[str]:
    """The distributions that have `module`, or the nearest package that it is in."""
    name = module
    while name and name not in providers_by_module():
        name = name.rpartition(".")[0]
    return providers_by_module().get(name, {f"{module} (not installed)"})


@cache
def providers_by_module() -> dict[str, set[str]]:
    providers: dict[str, set[str]] = {}
    for distribution in distributions():
        owner = normalized(distribution.name)
        for file in distribution.files or ():
            if file.suffix in (".py", ".so"):
                parts = [*file.parts[:-1], file.name.split(".")[0]]
                for length in range(1, len(parts) + 1):
                    providers.setdefault(".".join(parts[:length]), set()).add(owner)
    return providers


def normalized(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).lower()
