"""Converts the four databases of format 1 (billing, support, notify, status) into today's three."""

from cli.format1.databases.convert import convert_databases
from cli.format1.databases.totals import Total, compare_totals

__all__ = ["Total", "compare_totals", "convert_databases"]
