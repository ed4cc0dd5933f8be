"""The conditions that the services declare."""

from __future__ import annotations

from shared.conditions.declarations import read_declarations
from tests.deploy.kit.metrics import ROOT

FOLDERS = [
    path.parent.relative_to(ROOT)
    for top in ("shared", "services")
    for path in sorted((ROOT / top).glob("*/conditions.toml"))
]
DECLARED = [(folder, one) for folder in FOLDERS for one in read_declarations(".".join(folder.parts)).values()]
