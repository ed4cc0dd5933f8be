"""The Today screen, the console's start page, which lists the work that needs attention now."""

from services.console.screens.today.today import SCREEN as SCREEN
