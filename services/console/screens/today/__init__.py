"""Today: what needs a person now."""

from services.console.screens.today.today import SCREEN as SCREEN
