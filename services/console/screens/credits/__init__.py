"""The Credits screen: the list, and the pages that explain a credit to staff and to its customer."""

from services.console.screens.credits import goodwill, paid_before  # first, or a credit's page would match

# isort: split
from services.console.screens.credits import credit, credit_list, customer_page
from services.console.screens.credits.screen import SCREEN

__all__ = ["SCREEN", "credit", "credit_list", "customer_page", "goodwill", "paid_before"]
