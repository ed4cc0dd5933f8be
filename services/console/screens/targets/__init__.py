"""Targets: what agents probe, how it is, and a form to add and change it.

The modules are imported in the order in which their addresses count: `target` has `/targets/{target}`.
"""

from services.console.screens.targets import target_list, trial, target_form, removal, target  # isort: skip
from services.console.screens.targets import confirm as confirm
from services.console.screens.targets import exclusions as exclusions
from services.console.screens.targets import import_outages as import_outages
from services.console.screens.targets.screen import SCREEN

__all__ = ["SCREEN", "removal", "target", "target_form", "target_list", "trial"]
