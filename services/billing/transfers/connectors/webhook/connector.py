"""Posts credits to the webhook."""

from __future__ import annotations

import json
import time
from hashlib import sha256

import requests
from pydantic import Field, SecretStr
from pydantic_settings import SettingsConfigDict

from garant.money import Amount, format_amount
from services.billing.transfers.connectors.connector import (
    CreditLine,
    CreditWaits,
    PlacedCredit,
    SystemFailed,
    SystemUnreachable,
)
from shared.settings import Settings
from shared.web.retry_after import parse_retry_after
from shared.web.webhook_signature import signed_headers

_TIMEOUT_S = 10


class WebhookSettings(Settings):
    model_config = SettingsConfigDict(env_prefix="GARANT_BILLING_WEBHOOK_", extra="ignore")

    url: str = Field(default="", min_length=1, validate_default=True)
    secret: SecretStr = Field(default=SecretStr(""), min_length=1, validate_default=True)
    """The signing secret: "whsec_" followed by a key in base64, as Standard Webhooks libraries expect."""


class WebhookConnector:
    name = "webhook"

    def __init__(self, settings: WebhookSettings) -> None:
        self._url, self._secret = settings.url, settings.secret.get_secret_value()
        self._paused_until_s = 0.0

    def find(self, credit: CreditLine) -> list[PlacedCredit]:
        """Answers from billing's own records, with the amount that the external system last accepted. That
        system cannot be queried, and settles credits itself.

        A call without a response may have arrived. The result makes billing repeat that call unchanged, even
        if the subscription has since ended, because a different call could give the credit twice.
        """
        # Check for a pause here: by `_post`, billing has recorded that the call may have arrived.
        if time.time() < self._paused_until_s:
            raise SystemUnreachable(
                "the webhook has asked for a pause (Retry-After); billing calls it afterwards"
            )
        asks_for_note_again = credit.unanswered == "credit-note" and credit.amount
        if asks_for_note_again or not (credit.written or credit.unanswered):
            return []
        amount = credit.written or Amount(0)
        return [PlacedCredit(credit.reference, amount, is_certain=credit.unanswered is None)]

    def put_on_next_invoice(self, credit: CreditLine, placed: PlacedCredit | None) -> None:  # noqa: ARG002
        self._post("credit.deduct", credit)

    def issue_credit_note(self, credit: CreditLine) -> None:
        self._post("credit.issue-note", credit)

    def _post(self, kind: str, credit: CreditLine) -> None:
        data = {
            "reference": credit.reference,
            "account": credit.account,
            "subscription": credit.subscription,
            "credit": credit.credit,
            "text": credit.text,
            "amount": format_amount(credit.amount),
            "currency": credit.currency,
            "service_date": credit.service_date.isoformat(),
        }
        body = json.dumps({"type": kind, "data": data}).encode()
        # A repeated call keeps its id, even if a correction has changed the text meanwhile.
        granted = json.dumps({"type": kind, "data": data | {"text": credit.granted_text or credit.text}})
        version = f"{credit.revision}.{credit.decisions}" if credit.decisions else credit.revision
        id = sha256(f"{version} {granted}".encode()).hexdigest()[:40]
        headers = signed_headers(self._secret, f"msg_{credit.call_id or id}", int(time.time()), body)
        try:
            response = requests.post(
                self._url, body, headers=headers, timeout=_TIMEOUT_S, allow_redirects=False
            )
        except requests.RequestException as error:
            raise SystemUnreachable(f"the webhook does not answer ({type(error).__name__})") from error
        if response.status_code == 429 or response.status_code >= 500:
            now_s = time.time()
            self._paused_until_s = now_s + parse_retry_after(response.headers.get("Retry-After"), now_s)
        if response.status_code >= 500:
            raise SystemFailed(f"the webhook has a problem: it answered {response.status_code}")
        if response.status_code == 429:
            raise SystemUnreachable("the webhook accepts no more calls for now: it answered 429")
        if not response.ok or response.is_redirect:
            raise CreditWaits(
                f"the webhook refused it: {response.status_code} {response.text[:200]}".rstrip()
            )
