"""The checks of a target and their options, between the API and `TargetConfigured`.

What agents would refuse is refused here, where somebody sees it. No message shows a header's value.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Annotated, Any

import msgspec
from pydantic import AfterValidator, BaseModel, ConfigDict, Field, StringConstraints, model_validator

from shared.errors import InvalidRequest
from shared.events import Check, CheckOptions, TargetConfigured
from shared.targets import check_options as rules
from shared.targets.address import read_host
from shared.targets.checks import MAX_PATH_LENGTH, parse_check, read_path

_MAX_OPTIONS_BYTES = 500_000
"""Of all checks of a target, which share one Kafka record."""

HostText = Annotated[str, Field(max_length=253), AfterValidator(read_host)]
PromQlText = Annotated[
    str,
    StringConstraints(strip_whitespace=True, max_length=rules.MAX_QUERY_LENGTH),
    AfterValidator(lambda text: text or None),
]
_Texts = Annotated[
    list[Annotated[str, AfterValidator(rules.read_body_text)]], Field(max_length=rules.MAX_TEXTS)
]


def _whole_name(name: str) -> str:
    return parse_check(name).whole_name


def _is_unset(value: object) -> bool:
    return value is None or value == []


class ProbeHeader(BaseModel):
    """A request header. It is stored on Kafka for ever, so a secret belongs in the agents' file."""

    model_config = ConfigDict(extra="forbid")
    name: Annotated[str, AfterValidator(rules.read_header_name)]
    value: Annotated[str, AfterValidator(rules.read_header_value)] = Field(repr=False)

    @model_validator(mode="after")
    def _no_secret(self) -> ProbeHeader:
        if rules.is_secret_header(self.name, self.value):
            raise ValueError(
                f"{self.name} looks like a secret, and would be stored on Kafka for ever; put this target "
                "into the agents' file, where a header can come from a file or a variable"
            )
        return self


class ProbeOptions(BaseModel):
    """As in the agents' file. A ping and a port have only `timeout_s` and `query`."""

    model_config = ConfigDict(extra="forbid")
    host: HostText | None = Field(None, exclude_if=_is_unset, description="In place of the target's")
    status: Annotated[str, Field(max_length=200), AfterValidator(rules.read_statuses)] | None = Field(
        None, exclude_if=_is_unset, examples=["200-299,401"], description="The statuses that mean up"
    )
    contains: _Texts = Field([], exclude_if=_is_unset, description="The body must have each")
    not_contains: _Texts = Field([], exclude_if=_is_unset, description="The body must have none")
    follow_redirects: bool | None = Field(
        None, exclude_if=_is_unset, description="By default yes, unless there is a `status`"
    )
    headers: list[ProbeHeader] = Field([], exclude_if=_is_unset, max_length=rules.MAX_HEADERS)
    ca_pem: Annotated[str, Field(max_length=100_000), AfterValidator(rules.read_certificates)] | None = Field(
        None, exclude_if=_is_unset, description="The certificates of a private authority"
    )
    certificate_days: int | None = Field(
        None, exclude_if=_is_unset, ge=0, le=rules.MAX_CERTIFICATE_DAYS, description="Warn so long before"
    )
    timeout_s: float | None = Field(
        None, exclude_if=_is_unset, ge=rules.MIN_TIMEOUT_S, le=rules.MAX_TIMEOUT_S
    )
    query: PromQlText | None = Field(None, exclude_if=_is_unset, description="For Prometheus locations")

    @model_validator(mode="after")
    def _coherent(self) -> ProbeOptions:
        if text := rules.find_contradiction(self.contains, self.not_contains):
            raise ValueError(f"{text[:60]!r} is both required and forbidden, so the check is never up")
        if twice := rules.find_repeated_header([one.name for one in self.headers]):
            raise ValueError(f"{twice} appears twice; list each header once")
        return self


class ProbeCheck(BaseModel):
    """One probe of a target. Checks that are not required only inform."""

    model_config = ConfigDict(extra="forbid")
    check: Annotated[str, AfterValidator(_whole_name)] = Field(
        examples=["icmp", "tcp:443", "https:/health"], max_length=MAX_PATH_LENGTH + 20
    )
    required: bool = True
    path: Annotated[str, AfterValidator(read_path)] | None = Field(
        None, exclude_if=_is_unset, description="The whole path, where `check` has only its beginning"
    )
    options: ProbeOptions | None = Field(
        None, exclude_if=_is_unset, description="Left out, they stay as they are; {} removes them"
    )

    @model_validator(mode="after")
    def _coherent(self) -> ProbeCheck:
        named = parse_check(self.check)
        whole = named._replace(path=self.path or named.path)
        if whole.name != named.name or (self.path and not named.path):
            raise ValueError("`path` does not fit `check`; leave it out, and write the path into `check`")
        self.check, self.path = whole.name, None if whole.name == whole.whole_name else whole.path
        given = self.options.model_dump().keys() if self.options and not named.path else ()
        if others := [one for one in given if one not in rules.COMMON_OPTIONS]:
            raise ValueError(f"{self.check} cannot have {', '.join(others)}: that is for HTTP checks")
        return self


def merge_checks(
    asked: list[ProbeCheck], before: TargetConfigured | None
) -> tuple[tuple[Check, ...], tuple[CheckOptions, ...]]:
    """The checks and options of an event. A client that knows of no options leaves them as they were
    `before`. Raises InvalidRequest."""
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
    """A client that knows of no options would lose them by changing the path or port of their check."""
    names, known = {one.check for one in asked}, {one.check for one in before.checks}
    lost = [one.check for one in before.options if one.check not in names and _options_of(one)]
    if lost and names - known and all(one.options is None for one in asked):
        raise InvalidRequest(
            f"checks: {lost[0]} has options that would be lost; give the check that replaces it `options`, "
            "or {} for none"
        )


def check_timeouts(event: TargetConfigured) -> None:
    """Raises InvalidRequest where a check could still run when its next slot comes."""
    most = event.interval_s * rules.MAX_TIMEOUT_SHARE
    for one in event.options:
        if one.timeout_s is not None and one.timeout_s > most:
            raise InvalidRequest(
                f"checks: the timeout of {one.check}, {one.timeout_s:g} s, is too long for this interval; "
                f"use at most {most:g} s, or a longer interval"
            )


def describe_checks(checks: Iterable[Check], options: Iterable[CheckOptions]) -> list[ProbeCheck]:
    """The checks as the API answers, and takes them again. What is stored is not judged again."""
    by_name = {one.check: one for one in options}
    described = []
    for check in checks:
        own = by_name.get(check.check) or CheckOptions(check.check)
        described.append(
            ProbeCheck.model_construct(
                check=check.check, required=check.required, path=own.path, options=_options_of(own)
            )
        )
    return described


def _options_of(stored: CheckOptions) -> ProbeOptions | None:
    values: dict[str, Any] = {
        name: list(value) if isinstance(value, tuple) else value
        for name, value in msgspec.to_builtins(stored).items()
        if name in ProbeOptions.model_fields
    }
    if "headers" in values:
        values["headers"] = [ProbeHeader.model_construct(**one) for one in values["headers"]]
    return ProbeOptions.model_construct(**values) if values else None
