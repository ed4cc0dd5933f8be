"""Every object is what the supported versions of Kubernetes, and the operators it may be used with, know."""

from __future__ import annotations

import pytest

from tests.deploy.chart.rendering import EVERY_VALUES, render
from tests.deploy.kit.rendered_chart import mistakes, schemas


@pytest.mark.parametrize("version", ["1.32", "1.33", "1.34"])
@pytest.mark.parametrize("values", EVERY_VALUES)
def test_every_object_is_known_to_the_cluster(values: str, version: str) -> None:
    objects = render(values, "--kube-version", version)
    assert [found for one in objects for found in mistakes(version, one)] == []


def test_everything_on_makes_every_kind() -> None:
    kinds = {f"{one['apiVersion']}/{one['kind']}" for values in EVERY_VALUES for one in render(values)}
    assert kinds == set(schemas("1.34")) - {"v1/PersistentVolumeClaim"}
