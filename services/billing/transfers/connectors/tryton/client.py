"""Calls Tryton's JSON-RPC API, and converts values to and from its JSON format."""

from __future__ import annotations

import re
from base64 import b64encode
from datetime import UTC, date, datetime
from decimal import Decimal
from typing import Any

import requests

from garant.time import Instant
from services.billing.transfers.connectors.connector import CreditWaits, SystemFailed, SystemUnreachable

OLDEST_SERIES, NEWEST_SERIES = (6, 0), (8, 2)
"""The range of Tryton versions that the connector was tested with. A newer version is still tried."""

Record = dict[str, Any]

_PATHS = ("/rpc/", "/")
"""The URL paths of Tryton's API: "/rpc/" from version 8.0 on, and "/" before."""
_NO_SUCH_PATH = (404, 405)


class TrytonMisconfigured(SystemUnreachable):
    """Tryton cannot be used with these settings, for example because of a wrong URL or password."""


class TrytonClient:
    """One user's session. Calls raise CreditWaits, SystemFailed and SystemUnreachable."""

    def __init__(self, url: str, user: str, password: str, timeout_s: float = 30) -> None:
        self.user = user
        self._url, self._password, self._timeout_s = url.rstrip("/"), password, timeout_s
        self._http = requests.Session()
        self._endpoint = ""

    def search(
        self, model: str, domain: list[Any], fields: list[str], order: list[Any] | None = None
    ) -> list[Record]:
        """Returns the records that match `domain`, including inactive ones."""
        method = f"model.{model}.search_read"
        found: list[Record] = self.call(method, domain, 0, None, order, fields, active_test=False)
        return found

    def call(self, method: str, *arguments: Any, **context: Any) -> Any:
        """Calls a method of a Tryton model, and logs in first if needed."""
        response = self._post(self._endpoint, method, *arguments, context) if self._endpoint else None
        # The session has expired, or an upgrade of Tryton has changed the path.
        if response is None or response.status_code in (401, *_NO_SUCH_PATH):
            self.log_in()
            response = self._post(self._endpoint, method, *arguments, context)
        return self._read_result(response)

    def log_in(self) -> None:
        """Opens a session, so that Tryton does not have to hash the password for each call."""
        self._endpoint = ""
        self._http.headers.pop("Authorization", None)
        for path in _PATHS:
            response = self._post(
                self._url + path, "common.db.login", self.user, {"password": self._password}
            )
            if response.status_code not in _NO_SUCH_PATH:
                break
        if path != _PATHS[0] and (series := self.read_series()) and series < OLDEST_SERIES:
            raise TrytonMisconfigured(
                f"Tryton {format_series(series)} is too old; upgrade it to {format_series(OLDEST_SERIES)} or "
                "later"
            )
        try:
            user_id, session, *_ = self._read_result(response)
        except CreditWaits:  # the URL names no database, or Tryton asks for a second factor
            raise TrytonMisconfigured(
                f"{_WRONG_URL}, and GARANT_BILLING_TRYTON_USER must be able to log in with a password alone"
            ) from None
        credentials = b64encode(f"{self.user}:{user_id}:{session}".encode()).decode()
        self._http.headers["Authorization"] = f"Session {credentials}"
        self._endpoint = self._url + path

    def log_out(self) -> None:
        self._post(self._endpoint, "common.db.logout")
        self._endpoint = ""

    def read_series(self) -> tuple[int, int] | None:
        """Returns the server's version, like (7, 0), or None if a proxy allows only calls to the database."""
        server = self._url.rpartition("/")[0]
        for path in _PATHS if "//" in server else ():
            answer = _decode(self._post(server + path, "common.server.version"))
            if answer and (found := re.match(r"(\d+)\.(\d+)", str(answer.get("result")))):
                return int(found[1]), int(found[2])
        return None

    def _post(self, url: str, method: str, *params: Any) -> requests.Response:
        body: Any = {"id": 0, "method": method, "params": params}
        try:
            return self._http.post(url, json=body, timeout=self._timeout_s)
        except requests.exceptions.SSLError as error:
            raise TrytonMisconfigured(
                "TLS with Tryton fails: check GARANT_BILLING_TRYTON_URL, and name a private authority's "
                "certificate in REQUESTS_CA_BUNDLE"
            ) from error
        except ValueError as error:
            raise TrytonMisconfigured(_WRONG_URL) from error
        except requests.RequestException as error:
            raise SystemUnreachable(
                f"Tryton does not answer at GARANT_BILLING_TRYTON_URL ({type(error).__name__})"
            ) from error

    def _read_result(self, response: requests.Response) -> Any:
        status = response.status_code
        if status in (401, 403):
            raise TrytonMisconfigured("Tryton refuses GARANT_BILLING_TRYTON_USER or its password")
        if status == 429:
            raise TrytonMisconfigured(
                "Tryton has locked GARANT_BILLING_TRYTON_USER for some minutes after failed logins; check "
                "GARANT_BILLING_TRYTON_PASSWORD"
            )
        if status >= 500:
            raise SystemFailed(f"Tryton has a problem: it answered {status}")
        if (answer := _decode(response)) is None:
            raise TrytonMisconfigured(f"{_WRONG_URL} (the answer was {status}, and not Tryton's)")
        if "error" in answer:
            raise CreditWaits(self._explain(answer["error"]))
        return answer["result"]

    def _explain(self, error: list[Any]) -> str:
        if error[0] == "ConcurrencyException":
            return "somebody changed the invoice in Tryton at the same moment; billing tries again"
        if not isinstance(error[1], list):  # a fault of the server, with its traceback
            return f"Tryton refuses it: {str(error[0])[:500]}"
        reason = " ".join(part for part in error[1] if isinstance(part, str)).strip()
        advice = f" (the user {self.user} needs Tryton's accounting group, and the company)"
        return f"Tryton refuses it: {reason[:500]}{advice if 'not allowed' in reason else ''}"


_WRONG_URL = (
    "GARANT_BILLING_TRYTON_URL must be Tryton's server and a database that it has, like "
    "https://tryton.example.com/accounting"
)


def _decode(response: requests.Response) -> Record | None:
    """Returns the JSON-RPC response, or None if the response is not from Tryton."""
    try:
        answer = response.json()
    except ValueError:
        return None
    return answer if response.ok and isinstance(answer, dict) and {"result", "error"} & set(answer) else None


def format_series(series: tuple[int, int]) -> str:
    """Formats a Tryton version, for example (7, 0) as "7.0"."""
    return f"{series[0]}.{series[1]}"


def encode_amount(hundredths: int) -> Record:
    """Encodes an amount in hundredths as Tryton's JSON Decimal."""
    return {"__class__": "Decimal", "decimal": str(Decimal(hundredths) / 100)}


def decode_amount(value: Record) -> Decimal:
    """Decodes Tryton's JSON Decimal to hundredths. A unit price may have fractions of a hundredth."""
    return Decimal(value["decimal"]) * 100


def encode_date(day: date) -> Record:
    return {"__class__": "date", "year": day.year, "month": day.month, "day": day.day}


def decode_date(value: Record | None, default: date) -> date:
    return default if value is None else date(value["year"], value["month"], value["day"])


def encode_instant(instant: Instant) -> Record:
    """An instant as Tryton's timestamp, which is in UTC."""
    moment = datetime.fromtimestamp(instant / 1000, UTC)
    parts = ("year", "month", "day", "hour", "minute", "second", "microsecond")
    return {"__class__": "datetime", **{part: getattr(moment, part) for part in parts}}
