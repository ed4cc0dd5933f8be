"""docs/reference/chart.md, made of values.yaml and connections.yaml.

.venv/bin/python -m tests.chart.reference
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any

import yaml

from tests.chart.rendering import CHART, ROOT

PAGE = ROOT / "docs" / "reference" / "chart.md"
_NOTES = """\
Every value of `deploy/chart` and its default. `helm install garant deploy/chart` with nothing else is a
trial; [install](../operations/install.md) says what a production installation needs. Wrong values are
refused before anything is installed, with a line for each mistake. A test compares this page with the
chart; after a change run `.venv/bin/python -m tests.chart.reference`.

- Before each install, upgrade and rollback, `garant platform check` checks settings, secrets, Kafka,
  topics and databases. Mistakes stop Helm with a line each, and nothing is changed. Repeat a first
  install that was stopped with `helm upgrade --install`. A trial, and an installation whose secrets or
  certificates an operator creates, has nothing to check before its first install.
- Each version of the SLA service's rules is a StatefulSet of its own, `RELEASE-sla-rN`. An upgrade to
  other rules creates the new one and removes the old one. Kafka lets the new instances in when the last
  old one has left ([ADR 13](../adr/0013-one-rules-version-at-a-time.md)).
- Agents use a changed `probe.config` within two minutes, without a restart. A changed `status.config`
  restarts the status service. A changed Secret restarts nothing.
- Visitors of the status page reach [pods of their own](../how-to/status-page.md#on-kubernetes), which have
  no Secret.
- A production has a [portal](../operations/install.md#7-the-portal) only with `portal.publicUrl`.
- There is a [receiver](../operations/install.md#8-the-receiver) only with `receiver.enabled`.
- A trial creates its passwords and tokens once and keeps them over upgrades.
- `helm install` from this folder reports a symbolic link: alerts and dashboards are those of
  `deploy/observability`. A package (`helm package deploy/chart`) has the files."""
_CONNECTIONS = """\
The network policies allow exactly these connections. They are in `deploy/chart/connections.yaml`. `when`
names what must be enabled. A trial has a Kafka, a database and a mail server of its own.
The status service's heartbeat takes the connection to `webhooks`, which is port 443 of public addresses.
Only status pods of 0.1.0 have the port `pages`: they serve visitors until an upgrade has replaced them."""
_KEY = re.compile(r"^( *)([A-Za-z]+):")


def page() -> str:
    """The whole page."""
    text = (CHART / "values.yaml").read_text()
    values, texts = yaml.safe_load(text), descriptions(text)
    connections = yaml.safe_load((CHART / "connections.yaml").read_text())
    lines = [
        "# The Helm chart",
        "",
        *_NOTES.splitlines(),
        "",
        "## Values",
        "",
        "| value | default | what |",
        "| --- | --- | --- |",
        *(f"| `{path}` | {shown(value)} | {texts.get(path, '')} |" for path, value in leaves(values)),
        "",
        "A value without a description means the same as in a pod, or as for another component.",
        "",
        "## Connections",
        "",
        *_CONNECTIONS.splitlines(),
        "",
        "| from | to | ports | when |",
        "| --- | --- | --- | --- |",
        *(_connection(one) for one in connections["connections"]),
        "",
    ]
    return "\n".join(lines)


def descriptions(text: str) -> dict[str, str]:
    """Of each value that has one (`# --`), its description, by its dotted path."""
    found: dict[str, str] = {}
    path: list[tuple[int, str]] = []
    words: list[str] = []
    for line in text.splitlines():
        if (comment := re.match(r" *# ?(.*)", line)) is not None:
            if comment[1].startswith("-- "):
                words = [comment[1][3:]]
            elif words:
                words.append(comment[1])
        elif (key := _KEY.match(line)) is not None:
            path = [one for one in path if one[0] < len(key[1])] + [(len(key[1]), key[2])]
            if words:
                found[".".join(name for _, name in path)] = " ".join(words)
            words = []
        else:
            words = []
    return found


def leaves(values: dict[str, Any], above: str = "") -> Iterator[tuple[str, Any]]:
    """Every value, by its dotted path."""
    for name, value in values.items():
        path = f"{above}{name}"
        if isinstance(value, dict) and value and name not in ("requests", "limits", "labels", "imap", "smtp"):
            yield from leaves(value, f"{path}.")
        else:
            yield path, value


def shown(value: Any) -> str:
    """A default as it stands in the table."""
    return (
        "empty"
        if value in ("", [], {})
        else f"`{json.dumps(value) if not isinstance(value, str) else value}`"
    )


def _connection(one: dict[str, Any]) -> str:
    ports = ", ".join([*map(str, one.get("ports", ())), *(["ping"] if one.get("pings") else [])])
    return f"| {one['from']} | {one['to']} | {ports} | {one.get('when', '')} |"


if __name__ == "__main__":
    PAGE.write_text(page())
