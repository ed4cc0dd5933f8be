"""Converts a target's checks and their options between the API's models and the `TargetConfigured` event."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import msgspec

from garant.client.status.checks import CheckResponse, HeaderResponse, OptionsResponse
from garant.errors import InvalidRequest
from garant.events import Check, CheckOptions, TargetConfigured
from shared.locations.monitors import MONITOR_CHECK
from shared.requests.status.checks import ProbeCheck
from shared.targets import check_options as rules

_MAX_OPTIONS_BYTES = 500_000
"""The size limit for the options of all of a target's checks, which must fit into one Kafka record."""


def has_checks(checks: Iterable[Check]) -> bool:
    """Whether agents have any check to run. It is False for a target that only external monitors watch."""
    return any(one.check != MONITOR_CHECK for one in checks)


def merge_checks(
    asked: list[ProbeCheck], before: TargetConfigured | None
) -> tuple[tuple[Check, ...], tuple[CheckOptions, ...]]:
    """Converts the requested checks for a `TargetConfigured` event. Some clients know nothing of options, so
    a check that is sent without any keeps the options that it had `before`. Raises InvalidRequest."""
    if not asked:
        return (Check(MONITOR_CHECK, required=True),), ()
    kept = {one.check: one for one in before.options} if before else {}
    if before is not None:
        _check_nothing_is_lost(asked, before)
    checks, options = dict[str, Check](), dict[str, CheckOptions]()
    for one in asked:
        own = kept.get(one.check) or CheckOptions(one.check, one.path)
        if one.options is not None:
            values = {"check": one.check, "path": one.path or own.path, **one.options.model_dump()}
            own = msgspec.convert(values, CheckOptions)
        if options.setdefault(one.check, own) != own:
            raise InvalidRequest(
                f"checks: {one.check} appears twice with different options; list it once, or tell the two "
                "apart by a query string such as ?check=2"
            )
        checks[one.check] = Check(one.check, one.required)
    if not any(one.required for one in checks.values()):
        raise InvalidRequest("checks: at least one must be required, or the target is never down")
    given = tuple(one for one in options.values() if one != CheckOptions(one.check))
    if len(msgspec.json.encode(given)) > _MAX_OPTIONS_BYTES:
        raise InvalidRequest("checks: their options are too large; spread the checks over several targets")
    return tuple(checks.values()), given


def _check_nothing_is_lost(asked: list[ProbeCheck], before: TargetConfigured) -> None:
    """Raises InvalidRequest if a check would lose its options unnoticed. That happens when a client changes
    the check's path or port, and sends no options at all."""
    names, known = {one.check for one in asked}, {one.check for one in before.checks}
    lost = [one.check for one in before.options if one.check not in names and _options_of(one)]
    if lost and names - known and all(one.options is None for one in asked):
        raise InvalidRequest(
            f"checks: {lost[0]} has options that would be lost; give the check that replaces it `options`, "
            "or {} for none"
        )


def check_timeouts(event: TargetConfigured) -> None:
    """Raises InvalidRequest if a check's timeout is so long that it could run into the next probe."""
    most = event.interval_s * rules.MAX_TIMEOUT_SHARE
    for one in event.options:
        if one.timeout_s is not None and one.timeout_s > most:
            raise InvalidRequest(
                f"checks: the timeout of {one.check}, {one.timeout_s:g} s, is too long for this interval; "
                f"use at most {most:g} s, or a longer interval"
            )


def describe_checks(checks: Iterable[Check], options: Iterable[CheckOptions]) -> list[CheckResponse]:
    """Converts stored checks to the API's form, which clients can send back. They are not validated again."""
    by_name = {one.check: one for one in options}
    described = []
    for check in (one for one in checks if one.check != MONITOR_CHECK):
        own = by_name.get(check.check)
        path, given = (own.path, _options_of(own)) if own else (None, None)
        described.append(
            CheckResponse.model_construct(
                check=check.check, required=check.required, path=path, options=given
            )
        )
    return described


def _options_of(stored: CheckOptions) -> OptionsResponse | None:
    values: dict[str, Any] = {
        name: list(value) if isinstance(value, tuple) else value
        for name, value in msgspec.to_builtins(stored).items()
        if name in OptionsResponse.model_fields
    }
    if "headers" in values:
        values["headers"] = [HeaderResponse.model_construct(**one) for one in values["headers"]]
    return OptionsResponse.model_construct(**values) if values else None
