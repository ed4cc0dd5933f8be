"""Reports: how well the promises were kept, by month and by customer."""

from services.console.screens.reports.report import SCREEN

__all__ = ["SCREEN"]
