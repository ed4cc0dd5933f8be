"""The Targets screen: the servers that agents probe, their state, and the form to add and change them.

Routes match in import order, which matters because `target` has the catch-all `/targets/{target}`.
"""

from services.console.screens.targets import target_list, trial, target_form, removal, target  # isort: skip
from services.console.screens.targets import confirm as confirm
from services.console.screens.targets import exclusions as exclusions
from services.console.screens.targets import import_outages as import_outages
from services.console.screens.targets.screen import SCREEN

__all__ = ["SCREEN", "removal", "target", "target_form", "target_list", "trial"]
