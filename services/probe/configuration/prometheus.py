"""The `prometheus` section of the agents' file. It says where credentials are, but never contains them."""

from __future__ import annotations

import re
from typing import Annotated, Any
from urllib.parse import urlsplit

from pydantic import AfterValidator, BaseModel, BeforeValidator, ConfigDict, Field, model_validator

from services.probe.checks.fields import Query
from shared.targets.checks import HOST

STRING = r""""(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|`[^`]*`"""
MATCHERS = rf"(?:{STRING}|[\w\s=!~,])*"
SELECTOR = re.compile(rf"([A-Za-z_:][\w:]*)\s*(?:\{{({MATCHERS})\}})?", re.ASCII)
"""Matches a plain PromQL selector: a metric name and label matchers, without operators or functions."""
_OWN_HEADERS = ("host", "content-type", "content-length", "transfer-encoding", "accept-encoding")
_DEFAULT_SCRAPE_TIMEOUT_S = 10
_MIN_SCRAPES = 4
"""An interval of request counts must span this many scrapes. PromQL's `increase` needs two samples, and must
still get them if a scrape is late or fails."""


class _Section(BaseModel):
    model_config = ConfigDict(extra="forbid", frozen=True, strict=True)


def _url(value: str) -> str:
    # No message shows the value: it may have a password in it.
    if "@" in value:
        raise ValueError("must not contain credentials; use basic_auth")
    try:
        parts = urlsplit(value)
        is_valid = parts.scheme in ("http", "https") and parts.port != 0
    except ValueError:
        is_valid = False
    if not (is_valid and re.fullmatch(HOST, parts.hostname or "") and re.fullmatch(r"[!\"$->@-~]+", value)):
        raise ValueError("is not allowed; use a URL such as http://prometheus:9090, without '?' or '#'")
    return re.sub(r"(/api/v1(/query(_range)?)?)?/*$", "", value)


def _selector(value: str) -> str:
    if not SELECTOR.fullmatch(value.strip()):
        raise ValueError(
            f'{value[:60]!r} is not allowed; use a metric, such as probe_success{{job="blackbox"}}; '
            "any other expression belongs in the `query` of a target or check"
        )
    return value.strip()


def _label(value: str) -> str:
    if not re.fullmatch(r"[A-Za-z_][A-Za-z0-9_]*", value):
        raise ValueError(f"{value[:60]!r} is not allowed; use the name of a label, such as instance")
    return value


def _not_inline(value: Any) -> Any:
    if not isinstance(value, dict | Secret):
        raise ValueError("must not be written in this file; use {file: PATH} or {env: VARIABLE}")
    return value


class Secret(_Section):
    """The location of a secret: a file or an environment variable."""

    file: str | None = None
    env: str | None = None

    @model_validator(mode="after")
    def _one_place(self) -> Secret:
        if bool(self.file) == bool(self.env):
            raise ValueError("give either `file` or `env`")
        return self


SecretReference = Annotated[Secret, BeforeValidator(_not_inline)]


class BasicAuth(_Section):
    """HTTP basic authentication."""

    username: str
    password: SecretReference


class Header(_Section):
    """A header for every request, such as a tenant id. Its value is in `value`, a `file` or `env`."""

    name: str
    value: str | None = None
    file: str | None = None
    env: str | None = None

    @model_validator(mode="after")
    def _coherent(self) -> Header:
        if not re.fullmatch(r"[A-Za-z0-9_-]+", self.name) or self.name.lower() in _OWN_HEADERS:
            raise ValueError("this name is not allowed; use a header such as X-Scope-OrgID")
        if sum(map(bool, (self.value, self.file, self.env))) != 1:
            raise ValueError("give one of `value`, `file` and `env`")
        if self.value and self.name.lower() == "authorization":
            raise ValueError("credentials must not be written in this file; use `file` or `env`")
        return self


class RequestQueries(_Section):
    """The queries for an interval's `total` and `failed` requests. The label `label` holds the target id."""

    total: Query
    failed: Query
    label: Annotated[str, AfterValidator(_label)] = "target"
    interval_s: Annotated[int, Field(ge=1, le=3_600)] = 300

    @model_validator(mode="after")
    def _count_one_interval(self) -> RequestQueries:
        """Accepts only queries that count the requests of exactly one interval. Any other query would return
        plausible but wrong numbers."""
        if self.total == self.failed:
            raise ValueError("`failed` is the same as `total`; select only the requests that failed")
        for name, query in ("total", self.total), ("failed", self.failed):
            code = re.sub(rf"{STRING}|#.*|\{{{MATCHERS}\}}", " ", query)
            ranges = re.findall(r"\[([^]:]*)", code)
            sums = re.findall(r"\b(?:increase|sum_over_time|count_over_time)\s*\(", code)
            if not ranges or len(sums) != len(ranges) or re.search(r"(?i)@|\boffset\b", code):
                raise ValueError(
                    f"`{name}` must count the requests of one interval, without rate, offset or @; write it "
                    f"like sum by ({self.label}) (increase(http_requests_total[{self.interval_s}s]))"
                )
            for one in ranges:
                if _duration_s(one) != self.interval_s:
                    raise ValueError(
                        f"`{name}` has the range [{one[:30]}], but interval_s is {self.interval_s}; "
                        f"write [{self.interval_s}s], or change interval_s"
                    )
        return self

    def last_end(self, at_ms: int) -> int:
        """Rounds `at_ms` down to the end of an interval. Intervals are counted from the epoch."""
        return at_ms - at_ms % (self.interval_s * 1_000)


def _duration_s(text: str) -> int | None:
    match = re.fullmatch(r"(?:(\d+)h)?(?:(\d+)m)?(?:(\d+)s)?", text.strip())
    return int(match[1] or 0) * 3_600 + int(match[2] or 0) * 60 + int(match[3] or 0) if match else None


class PrometheusLocation(_Section):
    """A location whose results come from a Prometheus."""

    location: str
    url: Annotated[str, AfterValidator(_url)]
    bearer_token: Annotated[Secret | None, BeforeValidator(_not_inline)] = None
    basic_auth: BasicAuth | None = None
    headers: Annotated[tuple[Header, ...], Field(strict=False)] = ()
    ca_file: str | None = None
    selector: Annotated[str, AfterValidator(_selector)] = "probe_success"
    """The metric that is read for every check without a query of its own."""
    label: Annotated[str, AfterValidator(_label)] = "instance"
    """The Prometheus label that holds the probed host or URL, in the metric `selector`."""
    scrape_interval_s: Annotated[int, Field(ge=1, le=300)] = 60
    delay_s: Annotated[float, Field(ge=0, le=600)] | None = None
    timeout_s: Annotated[float, Field(ge=0.1, le=60)] = 10.0
    requests: RequestQueries | None = None

    @model_validator(mode="before")
    @classmethod
    def _no_inline_credentials(cls, values: Any) -> Any:
        """Refuses malformed `basic_auth` and `headers`, since pydantic's message would show the value."""
        if isinstance(values, dict):
            if not isinstance(values.get("basic_auth"), dict | BasicAuth | None):
                raise ValueError("write basic_auth as {username: NAME, password: {file: PATH}}")
            headers = values.get("headers", ())
            if not isinstance(headers, list | tuple) or not all(
                isinstance(h, dict | Header) for h in headers
            ):
                raise ValueError("write headers as a list: [{name: X-Scope-OrgID, value: TENANT}]")
        return values

    @model_validator(mode="after")
    def _one_login(self) -> PrometheusLocation:
        logins = [one for one in self.headers if one.name.lower() == "authorization"]
        if len(logins) + (self.bearer_token is not None) + (self.basic_auth is not None) > 1:
            raise ValueError("give only one of bearer_token, basic_auth and a header Authorization")
        return self

    @model_validator(mode="after")
    def _enough_scrapes(self) -> PrometheusLocation:
        if self.requests and self.requests.interval_s < (least := _MIN_SCRAPES * self.scrape_interval_s):
            raise ValueError(
                f"requests.interval_s must span {_MIN_SCRAPES} scrapes; use {least} or more, or correct "
                "scrape_interval_s"
            )
        return self

    @property
    def delay_ms(self) -> int:
        """How far in the past a query is evaluated, to give running scrapes time to finish. A sample is dated
        at the start of its scrape but appears only at the end, and failing probes take longest."""
        usual_s = min(_DEFAULT_SCRAPE_TIMEOUT_S, self.scrape_interval_s)
        return round((usual_s if self.delay_s is None else self.delay_s) * 1_000)

    @property
    def max_age_ms(self) -> int:
        """The age beyond which a sample is stale, because the next scrape is clearly overdue."""
        return self.scrape_interval_s * 1_500 + 1_000
