"""Locations: the agents and other monitors that report on targets, and the forms that add and change them.

Routes match in import order, which matters because `location` has the catch-all `/locations/{location}`.
"""

from services.console.screens.locations import location_list, new_location, location  # isort: skip
from services.console.screens.locations.screen import SCREEN

__all__ = ["SCREEN", "location", "location_list", "new_location"]
