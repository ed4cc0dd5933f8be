"""Reports: how well the promises were kept, by month and by customer, and the roll-forward of credits."""

from services.console.screens.reports.roll_forward import SCREEN

__all__ = ["SCREEN"]
