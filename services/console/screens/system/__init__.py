"""The System screen: the services' health, the seller's details, and the emails to customers."""

from services.console.screens.system.system import SCREEN as SCREEN
