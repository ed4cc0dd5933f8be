"""System: how the services are, the seller, and the emails to customers."""

from services.console.screens.system.system import SCREEN as SCREEN
