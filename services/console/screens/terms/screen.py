"""The Terms screen, to which this package's modules add their pages."""

from garant.choices import Role
from services.console.staff.screen import Screen

SCREEN = Screen("terms", position=10, shortcut="e", parent="settings")
PUBLISHERS = (Role.OPERATIONS, Role.BILLING)
