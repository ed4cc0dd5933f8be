"""The configuration of an HTTP check in the agents' file: which page to get, and what counts as up."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from pydantic import AfterValidator, BeforeValidator, model_validator

from services.probe.checks.fields import Host, Port, Query, Seconds, StrictModel, between
from services.probe.checks.request_headers import Headers, RequestHeader
from shared.targets import check_options as rules
from shared.targets.checks import read_path, shorten_path
from shared.targets.kinds import KINDS


def _as_texts(value: Any) -> Any:
    if isinstance(value, dict):
        raise ValueError('is no text; put it in quotes, like \'"status":"ok"\'')
    texts = tuple(value) if isinstance(value, list | tuple) else (value,)
    if len(texts) > rules.MAX_TEXTS:
        raise ValueError(f"{len(texts)} texts are too many; at most {rules.MAX_TEXTS}")
    return texts


Texts = Annotated[
    tuple[Annotated[str, AfterValidator(rules.read_body_text)], ...],
    BeforeValidator(_as_texts, json_schema_input_type=str | list[str]),
]


class Http(StrictModel):
    """A check that sends an HTTP GET. Its results have the check name "http:/PATH" or "https:/PATH".

    A non-default port is part of the name, as in "http:8080/health". The query string never is.
    """

    kind: Literal["http", "https"]
    port: Port | None = None
    path: Annotated[str, AfterValidator(read_path)] = "/"
    host: Host | None = None
    status: Annotated[str, AfterValidator(rules.read_statuses)] = "200-399"
    certificate_days: Annotated[int, between(0, rules.MAX_CERTIFICATE_DAYS)] = 14
    ca_file: str | None = None
    ca_pem: Annotated[str, AfterValidator(rules.read_certificates)] | None = None
    """The trusted CA certificates as PEM text, in place of `ca_file`."""
    contains: Texts = ()
    not_contains: Texts = ()
    follow_redirects: bool | None = None
    headers: Headers = ()
    required: bool = True
    timeout_s: Seconds | None = None
    query: Query | None = None

    @model_validator(mode="after")
    def _coherent(self) -> Http:
        if self.ca_file and self.ca_pem:
            raise ValueError("give only one of `ca_file` and `ca_pem`")
        if text := rules.find_contradiction(self.contains, self.not_contains):
            raise ValueError(f"{text[:60]!r} is both required and forbidden, so the check is never up")
        return self

    @property
    def usual_port(self) -> int:
        """The scheme's default port: 80 or 443."""
        return KINDS[self.kind].usual_port

    @property
    def check(self) -> str:
        """The name of the check in its results."""
        return self._name(self.path.partition("?")[0])

    def _name(self, path: str) -> str:
        port = "" if self.port in (None, self.usual_port) else str(self.port)
        return f"{self.kind}:{port}{shorten_path(path)}"

    @property
    def statuses(self) -> tuple[tuple[int, int], ...]:
        """The inclusive ranges of statuses that mean up."""
        ranges = []
        for part in self.status.split(","):
            low, _, high = part.partition("-")
            ranges.append((int(low), int(high or low)))
        return tuple(ranges)

    @property
    def has_explicit_statuses(self) -> bool:
        """Whether the configuration sets `status`, even if to its default value."""
        return "status" in self.model_fields_set

    @property
    def follows_redirects(self) -> bool:
        """Whether redirects are followed. If `follow_redirects` is not set, they are followed unless `status`
        is set. So a check with `status: 200` is down when the page redirects to a login page."""
        return not self.has_explicit_statuses if self.follow_redirects is None else self.follow_redirects

    def request_headers(self) -> tuple[RequestHeader, ...]:
        """Returns the headers to send, reading their secrets afresh. Raises SecretUnavailable."""
        return tuple(header.resolve() for header in self.headers)

    def locate(self, host: str) -> tuple[str, int]:
        """The host and port to probe, for a target at `host`."""
        return self.host or host, self.port or self.usual_port

    def list_instances(self, host: str) -> list[str]:
        """Returns the `instance` labels that blackbox_exporter may have for this check, the usual first."""
        address, port = f"[{host}]" if ":" in host else host, self.port or self.usual_port
        instances = []
        for server in [address] * (port == self.usual_port) + [f"{address}:{port}"]:
            instances.append(f"{self.kind}://{server}{self.path}")
            if self.path == "/":
                instances.append(f"{self.kind}://{server}")
            # The exporter defaults to http. Without a path, the label would look like a ping or a TCP check.
            if self.kind == "http":
                instances.append(server + self.path)
        return instances
