"""A customer's signed evidence file, and the keys that sign it."""

from __future__ import annotations

from time import monotonic

from garant.client import RequestRefused, ServiceClient
from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time
from garant.errors import OperatorError


class SignedEvidence(Answer):
    content: str = Field(
        description="The text of the evidence file. Save it as UTF-8, with its line endings unchanged"
    )
    through: Time = Field(description="When the last journal entry in the file was recorded")
    status_page: str = Field(
        description="The URL of the status page, which publishes the signing keys. Empty if no URL is "
        "configured"
    )
    is_signed: bool = Field(default=True, description="Can be false only if you asked with `or_unsigned`")


class StaffEvidence(SignedEvidence):
    credits: list[str] = Field(description="The last event of each credit, as JSON")
    targets: dict[str, str] = Field(
        description="Maps each target's id to the name under which the evidence file lists that target"
    )


class SigningKey(Answer):
    key: str = Field(description="The SHA-256 of the public key in DER format")
    pem: str
    used_from: Time | None = Field(
        description="When the key was first used. Null for a key that was lost and published again, because "
        "its dates are unknown"
    )
    retired_at: Time | None = Field(
        description="When the key stopped being used, or null for the current key"
    )


GET_EVIDENCE = Endpoint[StaffEvidence | None]("GET", "/accounts/{account}/evidence", StaffEvidence)
GET_OWN_EVIDENCE = Endpoint[SignedEvidence | None]("GET", f"/portal{GET_EVIDENCE.path}", SignedEvidence)
LIST_KEYS = Endpoint("GET", "/signing-keys", list[SigningKey])
REPLACE_KEY = Endpoint("POST", "/signing-keys/replace", list[SigningKey])
RESTORE_KEYS = Endpoint("POST", "/signing-keys/restore", list[SigningKey])


def wait_for_evidence[T: SignedEvidence](
    status: ServiceClient, endpoint: Endpoint[T | None], account: str
) -> T:
    """Polls the status service until the account's evidence file is ready, and returns the file.

    Raises RequestRefused or TokenMissing if the status service cannot provide the file. The caller may then
    build an unsigned file itself. Raises a plain OperatorError if no evidence can exist for the account.
    """
    began, waited_s = monotonic(), 0.0
    try:
        while (answer := status.call(endpoint, account, waited_s=waited_s)) is None:
            waited_s = monotonic() - began + 1  # a second for the request to arrive
    except RequestRefused as error:
        if error.status == 409:
            raise OperatorError(str(error)) from None
        raise
    return answer
