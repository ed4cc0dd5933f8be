"""How support's email is set up, and which setup steps staff have skipped."""

from __future__ import annotations

from types import NoneType
from typing import Literal

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint

Login = Literal["password", "client-credentials", "refresh-token", "service-account"]
SkippableStep = Literal[
    "built_in",
    "seller",
    "france",
    "targets",
    "outages",
    "mailbox",
    "incoming",
    "sign_in",
    "portal",
    "backup_place",
    "backup_encryption",
]


class SetupResponse(Answer):
    address: str | None = Field(
        description="The email address that customers write to, or null until the vendor has set its own "
        "address"
    )
    sends: bool = Field(description="Whether a mail relay is configured, so that support can send email")
    receives: bool = Field(
        description="Whether support receives email, by reading a mailbox or by listening for SMTP or LMTP"
    )
    authenticates: bool = Field(
        description="Whether support can authenticate the senders of emails. If false, every incoming email "
        "is quarantined"
    )
    has_help_desk: bool = Field(description="Whether tickets come from Zammad or Zendesk")
    skipped: list[str] = Field(description="The setup steps that staff have chosen to skip")
    provider: str | None = Field(
        default=None,
        description="The email provider whose preset settings are used: `microsoft`, `google`, or null for "
        "none",
    )
    imap_login: Login | None = Field(
        default=None, description="How support logs in to the mailbox, or null if it reads no mailbox"
    )
    smtp_login: Login | None = Field(
        default=None, description="How support logs in to the mail relay, or null if it does not log in"
    )
    terms_zone: str | None = Field(
        default=None, description="The time zone of the terms; null until there are any"
    )
    daily_limit: int = Field(
        default=0,
        description="The number of emails that the mail relay accepts in 24 hours, or 0 for no limit",
    )
    over_budget: int = Field(
        default=0,
        description="The number of emails to customers and subscribers that are delayed by `daily_limit`",
    )
    alert_recipients: list[str] = Field(
        description="The recipients of staff alerts by email, except those to whom the alerts cannot be "
        "delivered",
    )
    console_url: str = Field(description="The console's URL, for links in staff emails")
    portal_url: str = Field(description="The portal's URL, for links in customer emails")

    @property
    def keeps_built_in_terms(self) -> bool:
        """Whether somebody has chosen the built-in terms, which skips the step of publishing terms."""
        return "terms" in self.skipped


class MailDiagnosis(Answer):
    level: Literal["ok", "warning", "error"]
    text: str = Field(description="What was tried, or what to change, as `garant platform check` prints it")


GET_SETUP = Endpoint("GET", "/setup", SetupResponse)
SKIP_SETUP_STEP = Endpoint("PUT", "/setup/skipped/{step}", NoneType)
KEEP_TERMS = Endpoint("PUT", "/setup/skipped/terms", NoneType)
CHECK_MAIL = Endpoint("POST", "/setup/check", list[MailDiagnosis])
