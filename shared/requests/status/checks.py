"""A target's checks and their options, as they appear in requests.

Anything that agents would refuse is refused here, where the user sees the error. No error message shows a
header's value.
"""

from __future__ import annotations

from typing import Annotated

from garant.client.answer import AfterValidator, Answer, ConfigDict, Field, StringConstraints, model_validator
from garant.client.status.checks import is_unset
from shared.targets import check_options as rules
from shared.targets.address import read_host
from shared.targets.checks import MAX_PATH_LENGTH, parse_check, read_path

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


class ProbeHeader(Answer):
    """A header for a probe to send. Kafka stores it for ever, so put secret headers in the agents' file."""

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


class ProbeOptions(Answer):
    """A check's options, as in the agents' file. Ping and port checks take only `timeout_s` and `query`."""

    model_config = ConfigDict(extra="forbid")
    host: HostText | None = Field(None, exclude_if=is_unset, description="In place of the target's")
    status: Annotated[str, Field(max_length=200), AfterValidator(rules.read_statuses)] | None = Field(
        None, exclude_if=is_unset, examples=["200-299,401"], description="The statuses that mean up"
    )
    contains: _Texts = Field([], exclude_if=is_unset, description="The body must have each")
    not_contains: _Texts = Field([], exclude_if=is_unset, description="The body must have none")
    follow_redirects: bool | None = Field(
        None, exclude_if=is_unset, description="By default yes, unless there is a `status`"
    )
    headers: list[ProbeHeader] = Field([], exclude_if=is_unset, max_length=rules.MAX_HEADERS)
    ca_pem: Annotated[str, Field(max_length=100_000), AfterValidator(rules.read_certificates)] | None = Field(
        None, exclude_if=is_unset, description="The certificates of a private authority"
    )
    certificate_days: int | None = Field(
        None, exclude_if=is_unset, ge=0, le=rules.MAX_CERTIFICATE_DAYS, description="Warn so long before"
    )
    timeout_s: float | None = Field(None, exclude_if=is_unset, ge=rules.MIN_TIMEOUT_S, le=rules.MAX_TIMEOUT_S)
    query: PromQlText | None = Field(None, exclude_if=is_unset, description="For Prometheus locations")

    @model_validator(mode="after")
    def _coherent(self) -> ProbeOptions:
        if text := rules.find_contradiction(self.contains, self.not_contains):
            raise ValueError(f"{text[:60]!r} is both required and forbidden, so the check is never up")
        if twice := rules.find_repeated_header([one.name for one in self.headers]):
            raise ValueError(f"{twice} appears twice; list each header once")
        return self


class ProbeCheck(Answer):
    """One probe of a target. A check that is not `required` is informational only."""

    model_config = ConfigDict(extra="forbid")
    check: Annotated[str, AfterValidator(_whole_name)] = Field(
        examples=["icmp", "tcp:443", "https:/health"], max_length=MAX_PATH_LENGTH + 20
    )
    required: bool = True
    path: Annotated[str, AfterValidator(read_path)] | None = Field(
        None, exclude_if=is_unset, description="The whole path, where `check` has only its beginning"
    )
    options: ProbeOptions | None = Field(
        None, exclude_if=is_unset, description="Left out, they stay as they are; {} removes them"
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
