"""Reports: how well the promises were kept, by month and by customer, and how the credit balance changed."""

from services.console.screens.reports import roll_forward
from services.console.screens.reports.report import SCREEN

__all__ = ["SCREEN", "roll_forward"]
