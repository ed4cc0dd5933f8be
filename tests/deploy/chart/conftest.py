"""The chart's tests need Helm 3.19 or 4."""

import pytest

from tests.deploy.chart.rendering import HELM


def pytest_itemcollected(item: pytest.Item) -> None:
    item.add_marker(pytest.mark.needs(HELM))
