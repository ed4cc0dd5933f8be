"""The metrics that the services have, and the folder of the alerting rules."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from prometheus_client import Info
from prometheus_client.metrics import MetricWrapperBase

import services.billing.metrics
import services.probe.receiver.routes
import services.sla.runtime.metrics
import services.status.metrics
import services.status.page.server.health
import services.support.metrics
import shared.security.certificate_watch
from services.probe.metrics import Metrics

ROOT = Path(__file__).resolve().parents[3]
RULES = ROOT / "deploy" / "observability" / "rules"
MODULES = (
    services.sla.runtime.metrics,
    services.billing.metrics,
    services.support.metrics,
    services.status.metrics,
    services.status.page.server.health,
    services.probe.receiver.routes,
    shared.security.certificate_watch,
)
OF_EVERY_PROCESS = {
    "garant_build_info": ("info", ("component", "version", "rules")),
    "garant_disk_used_ratio": ("gauge", ()),
}
"""A function creates them for each registry, so no module has them."""


def read_metrics() -> dict[str, tuple[str, tuple[str, ...]]]:
    """The type and labels of each of our metrics, by the name that Prometheus uses."""
    found: dict[str, tuple[str, tuple[str, ...]]] = dict(OF_EVERY_PROCESS)
    owners: list[Any] = [*MODULES, Metrics()]
    for owner in owners:
        for one in vars(owner).values():
            if isinstance(one, MetricWrapperBase):
                [described] = one.describe()
                suffix = {"counter": "_total", "info": "_info"}.get(described.type, "")
                labels = ("location",) if isinstance(one, Info) else one._labelnames
                found[described.name + suffix] = (described.type, tuple(labels))
    return found


METRICS = read_metrics()
