"""What may import what: projections are pure, and services know each other only by their events."""

from __future__ import annotations

import ast
import sys
from pathlib import Path

import pytest

from shared.topics import TOPICS

ROOT = Path(__file__).resolve().parents[1]
PROJECTIONS = "services/sla/projections"
PURE_SHARED = (
    *("shared/events", "shared/calendar.py", "shared/codec.py", "shared/money.py", "shared/target_lists.py"),
    *("shared/promise_rules.py", "shared/terms.py", "shared/terms_versions.py"),
)
"""What a projection may use of `shared`, with `shared/time.py`: values and their bytes."""
IMPURE = {
    *("asyncio", "concurrent", "io", "logging", "multiprocessing", "os", "pathlib", "random", "secrets"),
    *("select", "signal", "socket", "subprocess", "tempfile", "threading", "time", "uuid"),
}
"""Standard modules that bring in a clock, randomness, the environment or other programs."""


def sources(*paths: str) -> list[str]:
    """The Python files in these folders, and these files."""
    files = [
        file
        for path in paths
        for file in ([ROOT / path] if path.endswith(".py") else (ROOT / path).rglob("*.py"))
    ]
    return sorted(str(file.relative_to(ROOT)) for file in files)


def module(path: str) -> str:
    return path.removesuffix(".py").removesuffix("/__init__").replace("/", ".")


def imported(path: str) -> set[str]:
    """Every module that a file imports, also inside functions. `from a import b` counts as a.b, and as a."""
    names = set()
    for node in ast.walk(ast.parse((ROOT / path).read_text())):
        if isinstance(node, ast.Import):
            names |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            assert node.level == 0, f"{path}: imports are absolute"
            names |= {node.module or ""} | {f"{node.module}.{alias.name}" for alias in node.names}
    return names


PURE = sources(PROJECTIONS, *PURE_SHARED, "shared/time.py")
PURE_MODULES = {module(path) for path in PURE} | {"shared"}


@pytest.mark.parametrize("path", PURE)
def test_projections_import_only_the_standard_library_msgspec_and_each_other(path: str) -> None:
    """No broker, clock, randomness or environment: the same events always lead to the same bytes."""
    for name in imported(path):
        top = name.partition(".")[0]
        if top in ("services", "shared"):
            assert {name, name.rpartition(".")[0]} & PURE_MODULES, f"{path} imports {name}, which is not pure"
        else:
            assert top in sys.stdlib_module_names | {"msgspec"}, f"{path} imports {name}"
            assert top not in IMPURE, f"{path} imports {name}"


BILLING_PURE = [
    f"services/billing/{name}.py"
    for name in (
        "credit_balances",
        "credit_limits",
        "invoice_draft",
        "subscription_state",
        "vat",
        "write_offs/amounts",
    )
]


@pytest.mark.parametrize("path", BILLING_PURE)
def test_what_billing_computes_needs_no_clock_and_no_database(path: str) -> None:
    allowed = PURE_MODULES | {"shared.errors", "shared.credit_periods"} | set(map(module, BILLING_PURE))
    for name in imported(path):
        top = name.partition(".")[0]
        if top in ("services", "shared"):
            assert {name, name.rpartition(".")[0]} & allowed, f"{path} imports {name}"
        else:
            assert top in sys.stdlib_module_names - IMPURE | {"msgspec"}, f"{path} imports {name}"


MAY_IMPORT = {
    "services.status": (
        *(f"{module(PROJECTIONS)}.", "services.sla.figures."),
        *("services.sla.sla_snapshots.", "services.sla.state_store."),
    ),
    "services.console": (f"{module(PROJECTIONS)}.", "services.sla.audit."),
}


@pytest.mark.parametrize("path", sources("services"))
def test_no_service_imports_another_one_or_the_command_line(path: str) -> None:
    """But the status page uses the projections, so that its figures are those of the credits (ADR 0015), and
    the console replays the journal as the command line does."""
    own = ".".join(path.split("/")[:2])
    for name in imported(path):
        if f"{name}.".startswith(MAY_IMPORT.get(own, ())):
            continue
        is_other_service = name.startswith("services.") and ".".join(name.split(".")[:2]) != own
        assert not is_other_service, f"{path} imports {name}"
        assert name.partition(".")[0] not in ("cli", "tests", "bench"), f"{path} imports {name}"


@pytest.mark.parametrize("path", sources("shared"))
def test_shared_modules_import_no_service(path: str) -> None:
    assert not [
        name for name in imported(path) if name.partition(".")[0] in ("services", "cli", "tests", "bench")
    ]


@pytest.mark.parametrize("path", sources("services", "shared", "cli"))
def test_topics_are_named_in_the_registry_only(path: str) -> None:
    """A topic that is named by hand lacks the prefix of the installation."""
    if path == "shared/topics.py":
        return
    nodes = ast.walk(ast.parse((ROOT / path).read_text()))
    texts = {node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str)}
    assert not texts & {topic.name for topic in TOPICS}, f"{path} names a topic; take it from shared.topics"
