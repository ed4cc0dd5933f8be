"""The Terms screen: the current, upcoming and past SLA terms, and the form for the next version."""

from services.console.screens.terms import draft, versions
from services.console.screens.terms.screen import SCREEN

__all__ = ["SCREEN", "draft", "versions"]
