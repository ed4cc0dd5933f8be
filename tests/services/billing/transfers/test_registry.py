"""The registry of connectors."""

from __future__ import annotations

import subprocess
import sys

from services.billing.settings import BillingSettings
from services.billing.transfers.connectors.registry import CONNECTORS
from tests.kit.source_files import ROOT


def test_each_folder_is_registered_under_the_name_that_its_connector_records():
    folders = (ROOT / "services/billing/transfers/connectors").glob("*/__init__.py")
    classes = [entry.load().connect for entry in CONNECTORS.values()]
    assert {one.__module__.split(".")[4] for one in classes} == {one.parent.name for one in folders}
    assert [BillingSettings(invoiced_by=one.name).invoiced_by for one in classes] == list(CONNECTORS)


def test_the_registry_loads_no_connector():
    package = "services.billing.transfers.connectors."
    code = f"import sys, {package}registry; print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", code], text=True, cwd=ROOT).split()
    assert {one.removeprefix(package) for one in loaded if one.startswith(package)} == {
        "connector",
        "registry",
    }
