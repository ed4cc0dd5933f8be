"""Packages that libraries can do without stay out of a service's memory."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest

from shared.runtime.optional_imports import hide_package

_START = """
import sys
from cli.main import app
from garant.errors import OperatorError

try:
    app(["run", sys.argv[1]])
except OperatorError:
    print(*sys.modules)
"""


@pytest.mark.slow
@pytest.mark.parametrize("service", ["billing", "support", "console"])
def test_a_service_starts_without_the_packages_that_it_may_never_need(service):
    wrong_port = {**os.environ, f"GARANT_{service.upper()}_PORT": "0"}  # ends it once everything is imported
    loaded = subprocess.check_output(
        [sys.executable, "-c", _START, service], env=wrong_port, text=True
    ).split()
    assert f"services.{service}.app" in loaded
    assert not {"rich", "pygments", "typst", "stripe", "pyarrow", "openpyxl", "requests"} & set(loaded)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("module", "needless"),
    [
        ("cli.local.up", {"dns", "jinja2"}),
        ("services.probe.app", {"requests"}),
        ("services.portal.app", {"joserfc", "cryptography"}),
    ],
)
def test_a_program_leaves_out_the_libraries_that_only_others_use(module, needless):
    code = f"import sys, {module}; print(*sys.modules)"
    assert not needless & set(subprocess.check_output([sys.executable, "-c", code], text=True).split())


def test_a_package_is_hidden_only_inside_the_block(monkeypatch):
    monkeypatch.delitem(sys.modules, "colorsys", raising=False)
    with hide_package("colorsys"), pytest.raises(ImportError):
        __import__("colorsys")
    loaded = __import__("colorsys")
    with hide_package("colorsys"):
        assert __import__("colorsys") is loaded
    assert sys.modules["colorsys"] is loaded
