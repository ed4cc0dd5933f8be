"""The agents' configuration file: what to probe, from where, and which addresses may be probed.

All mistakes in a file are reported at once, each with its line, its path, and what is allowed.
"""

from __future__ import annotations

import math
import re
from pathlib import Path
from typing import Annotated, Any, Literal

from pydantic import AfterValidator, Field, create_model, model_validator

from garant.events import MAX_CHECKS, MAX_LOCATIONS
from services.probe.checks.addresses import Allowance
from services.probe.checks.fields import Host, Port, Query, StrictModel, between
from services.probe.checks.registry import CheckConfig, list_model_kinds
from services.probe.checks.request_headers import hide_header_values
from services.probe.checks.web.config import Http
from services.probe.configuration.prometheus import PrometheusLocation
from shared.locales.mistakes import word_in_english
from shared.targets.check_options import MAX_TIMEOUT_SHARE, is_secret_header
from shared.targets.checks import TARGET
from shared.user_input.config import parse_model
from shared.user_input.yaml_text import ConfigurationInvalid, read_file


def _not_empty(value: tuple[Any, ...]) -> tuple[Any, ...]:
    # pydantic's min_length would also complain about a list whose entries are wrong.
    if not value:
        raise ValueError("is empty; give at least one")
    return value


def _one_line(value: str) -> str:
    if not 1 <= len(value) <= 200 or not value.isprintable() or value != value.strip():
        raise ValueError(
            f"{value[:60]!r} is not allowed; use 1 to 200 printable characters, no blanks around them"
        )
    return value


def _word(value: str) -> str:
    if not re.fullmatch(TARGET, value):
        raise ValueError(f"{value[:60]!r} is not allowed; use letters, digits, '.', '_' and '-', at most 100")
    return value


Name = Annotated[str, AfterValidator(_one_line)]
Word = Annotated[str, AfterValidator(_word)]
_Locations = Annotated[tuple[Word, ...], Field(strict=False), AfterValidator(_not_empty)]


class Target(StrictModel):
    """One application server or installation, with its checks."""

    target: Word
    name: Name
    host: Host
    interval_s: Annotated[int, between(1, 86_400)] = 60
    confirm_down: Annotated[int, between(1, 100)] = 2
    confirm_up: Annotated[int, between(1, 100)] = 2
    checks: Annotated[tuple[CheckConfig, ...], Field(strict=False), AfterValidator(_not_empty)]
    locations: Annotated[tuple[Word, ...] | None, Field(strict=False)] = None
    query: Query | None = None
    """The PromQL query that a Prometheus location uses for each check without a query of its own."""

    @model_validator(mode="after")
    def _coherent(self) -> Target:
        if len(self.checks) > MAX_CHECKS:
            raise ValueError(
                f"{len(self.checks)} checks are too many; at most {MAX_CHECKS} for one target: "
                "spread them over several targets"
            )
        names = [check.check for check in self.checks]
        twice = sorted({name for name in names if names.count(name) > 1})
        if twice:
            hint = ": options are no part of its name, so join them, or give one a target of its own"
            raise ValueError(
                f"checks {', '.join(twice)} appear twice; list each check of a target once"
                + (hint if len(set(self.checks)) > len(set(names)) else "")
            )
        for check in self.checks:
            if check.timeout_s is not None and check.timeout_s > self.interval_s * MAX_TIMEOUT_SHARE:
                raise ValueError(
                    f"timeout_s {check.timeout_s:g} of {check.check} is not allowed; use at most "
                    f"{self.interval_s * MAX_TIMEOUT_SHARE:g} ({MAX_TIMEOUT_SHARE} of interval_s): "
                    "a slot ends before the next begins"
                )
        if not any(check.required for check in self.checks):
            raise ValueError("no check is required; require at least one, or the target is never down")
        return self

    def timeout_s(self, check: CheckConfig) -> float:
        """How long one run of `check` may take (s): as configured, else 0.8 of the interval, at most 5 s."""
        return check.timeout_s if check.timeout_s is not None else min(5.0, self.interval_s * 0.8)


class Endpoint(StrictModel):
    """A reference: an external endpoint that an agent probes to notice when its own network is down."""

    kind: Literal["tcp", "icmp"]
    host: Host
    port: Port | None = None

    @model_validator(mode="after")
    def _complete(self) -> Endpoint:
        if (self.kind == "tcp") != (self.port is not None):
            raise ValueError("port is needed for kind tcp and not allowed for kind icmp")
        return self


class References(StrictModel):
    """The endpoints that test the agent's own network. Each is tried every `interval_s`, for `timeout_s` at
    most."""

    endpoints: Annotated[tuple[Endpoint, ...], Field(strict=False)] = ()
    interval_s: Annotated[float, between(0.2, 30)] = 2.0
    timeout_s: Annotated[float, between(0.1, 10)] = 1.0

    @property
    def is_own(self) -> bool:
        """Whether the file has `endpoints`. They then replace the console's, even if the list is empty."""
        return "endpoints" in self.model_fields_set


class SpoolLimits(StrictModel):
    """The limits for undelivered results on disk. Beyond either limit, the oldest are dropped."""

    max_mb: Annotated[int, between(1, 1_000_000)] = 512
    max_days: Annotated[float, between(0.01, 400)] = 14.0


class Configuration(StrictModel):
    """The whole configuration file of the agents, which is the same for every location."""

    locations: _Locations
    allow: Annotated[tuple[Allowance, ...], Field(strict=False)] = ()
    references: References = References()
    spool: SpoolLimits = SpoolLimits()
    concurrency: Annotated[int, between(1, 50_000)] = 2_000
    targets: Annotated[tuple[Target, ...], Field(strict=False)] = ()
    """The file's own targets. It may have none, since the console's targets come from the server."""
    prometheus: Annotated[tuple[PrometheusLocation, ...], Field(strict=False)] = ()
    """The locations whose agents read a Prometheus instead of probing."""

    @model_validator(mode="after")
    def _coherent(self) -> Configuration:
        ids = [target.target for target in self.targets]
        twice = sorted({one for one in ids if ids.count(one) > 1}) if len(set(ids)) < len(ids) else []
        if twice:
            raise ValueError(f"targets {', '.join(twice)} appear twice; list each target once")
        if len(set(self.locations)) < len(self.locations):
            raise ValueError("a location appears twice; list each location once")
        read = [source.location for source in self.prometheus]
        for location in read:
            if location not in self.locations:
                raise ValueError(f"prometheus has the location {location[:60]!r}; add it to `locations`")
            if read.count(location) > 1:
                raise ValueError(f"prometheus has the location {location} twice; list each location once")
        for target in self.targets:
            unknown = sorted(set(target.locations or ()) - set(self.locations))
            if unknown or target.locations == ():
                raise ValueError(
                    f"locations of target {target.target} are not allowed; "
                    f"use some of {', '.join(self.locations)}"
                )
            if (count := len(self.locations_of(target))) > MAX_LOCATIONS:
                raise ValueError(
                    f"target {target.target} is probed from {count} locations, which are too many; at most "
                    f"{MAX_LOCATIONS}: name those in its own `locations`"
                )
        return self

    def locations_of(self, target: Target) -> tuple[str, ...]:
        return target.locations or self.locations

    def prometheus_at(self, location: str) -> PrometheusLocation | None:
        """The Prometheus that the agent at `location` reads; None if that agent probes by itself."""
        return next((source for source in self.prometheus if source.location == location), None)

    def warnings(self) -> list[str]:
        """Returns a warning for everything that is allowed but probably not intended."""
        warnings = []
        for target in self.targets:
            warnings += [
                f"{target.target}: the header {header.name} of {check.check} looks like a secret; "
                "keep it out of this file with `file` or `env`"
                for check in target.checks
                if isinstance(check, Http)
                for header in check.headers
                if header.value and is_secret_header(header.name, header.value)
            ]
            has_query = target.query or any(check.query for check in target.checks)
            if has_query and not any(map(self.prometheus_at, self.locations_of(target))):
                warnings.append(
                    f"{target.target}: `query` is not used: none of its locations is a Prometheus"
                )
        if len(counting := [one.location for one in self.prometheus if one.requests]) > 1:
            warnings.append(
                f"{', '.join(counting)} count requests: counts of one target replace each other instead of "
                "adding up; count each target at one location"
            )
        return warnings


def load(path: Path, location: str | None = None) -> Configuration:
    """Reads the configuration file `path`, in which `locations` may be left out if `location` is given.
    Raises ConfigurationInvalid with every mistake in it."""
    return parse(read_file(path), path.name, location)


def parse(text: str, name: str, location: str | None = None) -> Configuration:
    """Reads a configuration from `text`, the content of a file called `name`. Raises ConfigurationInvalid."""
    model, expected = Configuration, "`locations:` and `targets:`"
    if location is not None:
        model = create_model("Configuration", __base__=model, locations=(_Locations, (location,)))
        expected = "at least `allow: []`"
    try:
        return parse_model(model, text, name, expected, _explain)
    except ConfigurationInvalid as error:
        mistakes = [hide_header_values(one, text) for one in error.mistakes]
    raise ConfigurationInvalid(mistakes)  # outside the handler, so that no traceback has the original


def _explain(mistake: Any) -> str:
    """Turns a pydantic validation error into a message that says what is wrong and what is allowed."""
    kind, context, value = mistake["type"], mistake.get("ctx", {}), mistake["input"]
    shown = repr(value)[:60] if not isinstance(value, (dict, list)) else "this"
    if kind == "value_error":
        return str(context["error"])
    if kind == "missing":
        return "is missing"
    if "headers" in mistake["loc"]:
        shown = "this"
    if kind == "literal_error":
        return f"{shown} is not allowed; use {context['expected']}"
    if kind == "union_tag_invalid":
        return f"kind {context['tag']!r} is not allowed; use {context['expected_tags']}"
    if kind == "union_tag_not_found":
        *others, last = map(repr, list_model_kinds())
        return f"kind is missing; use {', '.join(others)} or {last}"
    if isinstance(value, float) and not math.isfinite(value):
        return f"{shown} is not allowed; use a number"
    return f"{shown} is not allowed. {word_in_english(mistake)}"
