"""Adds the package `garant` and the licence to a build of `garant-client`."""

from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class AddPackage(BuildHookInterface[Any]):
    def initialize(self, _version: str, build_data: dict[str, Any]) -> None:
        # A source distribution has its own copy of the files. A checkout has them two folders up.
        here = Path(self.root)
        root = here if (here / "PKG-INFO").exists() else here.parents[1]
        build_data["force_include"][str(root / "garant")] = "garant"
        place = "extra_metadata" if self.target_name == "wheel" else "force_include"
        build_data[place][str(root / "LICENSE")] = "LICENSE"
