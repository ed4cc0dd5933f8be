"""The settings of the support service (`GARANT_SUPPORT_...`), and its token."""

from __future__ import annotations

import re
from datetime import date
from pathlib import Path
from typing import Annotated, Literal, Self

from msgspec.structs import replace
from pydantic import AfterValidator, BeforeValidator, Field, SecretStr, field_validator, model_validator
from pydantic_settings import NoDecode, SettingsConfigDict

from garant.choices import Language
from garant.client.support.setup import Login
from garant.client.tokens import Token
from garant.email_address import InvalidAddress, domain_of, normalize_address
from garant.events import Severity
from services.support.mail.servers.mail_providers import FREE_GMAIL_PER_DAY, PROVIDERS, find_relay_provider
from services.support.mail.servers.oauth_grant import access_tokens, login_kind
from services.support.mail.servers.options import DeliveryOptions, Mailbox, SendingLimits, SmtpRelay, Tls
from shared.alerts.kinds import parse_kinds
from shared.settings import ServiceSettings, ZoneName, check_web_address


def _check_address(text: str) -> str:
    try:
        return normalize_address(text)
    except InvalidAddress as error:
        raise ValueError(f"{error}; use name@domain") from None


def _check_return_address(text: str) -> str:
    local, _, domain = text.rpartition("@")
    if "*" in domain or local.count("*") > 1:
        raise ValueError("use at most one *, before the @: it stands for what is different in each email")
    return _check_address(text) if text else ""


def _split_addresses(value: object) -> object:
    if not isinstance(value, str):
        return value
    return tuple(one.strip() for one in value.split(",") if one.strip())


def _check_kinds(text: str) -> str:
    parse_kinds(text or "all")
    return text or "all"


Address = Annotated[str, AfterValidator(_check_address)]
"""A validated email address of the form name@domain."""
ReturnAddress = Annotated[str, AfterValidator(_check_return_address)]
"""A validated address for bounces: name@domain with at most one `*` before the @, or an empty string."""
Addresses = Annotated[tuple[Address, ...], NoDecode, BeforeValidator(_split_addresses)]
"""A list of email addresses, written with commas between them."""


class SupportSettings(ServiceSettings):
    model_config = SettingsConfigDict(env_prefix="GARANT_SUPPORT_", extra="ignore")

    port: int = Field(default=28084, ge=1, le=65_535)
    zone: ZoneName = "Europe/Zurich"
    """The time zone of dates in emails and on pages. If it is not set, `local_zone` uses the terms' zone."""

    address: Address = "support@garant.example"
    """The address that customers write to. Every email that we send comes from it."""
    aliases: Addresses = ()
    """Other addresses whose emails reach the same mailbox, separated by commas. No reply goes to them."""
    sender_name: str = "Support"
    """The display name in the From header of ticket emails and notifications."""
    vendor: str = "Garant"
    """The company name with which notifications are signed."""
    product: str = "Garant"
    """The name under which customers know the product that they subscribe to."""
    terms_url: str = ""
    """The URL of the terms of service. If it is empty, emails have no link to the terms."""
    console_url: str = ""
    """The console's URL, for links in emails to staff. If it is empty, those emails have no links."""
    portal_url: str = ""
    """The portal's URL, for links in emails to customers. Empty means that there is no portal."""
    portal_tickets: bool | None = None
    """Whether customers can open tickets in the portal. If it is not set, `can_open_tickets` decides."""
    default_severity: Severity = "moderate"
    default_language: Language = "fr"
    """The language of emails to senders who belong to no customer."""
    staff: Addresses = ()
    """The addresses of the people who answer tickets, separated by commas. They are emailed when a
    first-response deadline is at risk or missed."""
    staff_language: Language = "fr"
    alert_to: Addresses = ()
    """The addresses that get alerts, separated by commas. If it is empty, alerts go to `staff`, or else to
    the invited staff members according to their roles."""
    alert_kinds: Annotated[str, AfterValidator(_check_kinds)] = "all"
    """Which alerts are emailed: all, none, or some of target, ticket, budget and outage."""
    reopen_days: int = Field(default=30, ge=0, le=3_650)
    """The number of days for which an email reopens a closed ticket. A later email opens a new ticket."""
    acknowledgements_per_hour: int = Field(default=10, ge=0)
    """The maximum number of automatic acknowledgements that one sender gets in an hour. Further emails still
    open tickets."""
    tickets_per_hour: int = Field(default=100, ge=1)
    """The maximum number of tickets that one sender can open by email in an hour. Further emails, such as a
    flood from a monitoring system, are quarantined."""

    mail_provider: Literal["", "microsoft", "google"] = ""
    """The mail provider (Microsoft 365 or Google Workspace) whose preset fills in unset mail settings."""
    oauth_tenant: str = Field(default="", pattern=r"^[\w.-]*$")
    """Microsoft's directory (tenant) ID, or one of its domains."""
    oauth_client_id: str = ""
    oauth_client_secret: SecretStr = SecretStr("")
    oauth_refresh_token: SecretStr = SecretStr("")
    """An OAuth refresh token of the mailbox's user. If it is empty, the application logs in as itself."""
    oauth_service_account_key: SecretStr = SecretStr("")
    """The text of a Google service account's JSON key."""
    oauth_token_url: str = ""
    """The OAuth token endpoint. If it is empty, the preset of `mail_provider` supplies it."""
    oauth_scope: str = ""
    """The OAuth scopes, separated by spaces. If it is empty, the preset of `mail_provider` supplies them."""
    oauth_ca_file: Path | None = None

    imap_host: str = ""
    """The IMAP server that hosts the support mailbox. If it is empty, no mailbox is read."""
    imap_port: int = Field(default=993, ge=1, le=65_535)
    imap_user: str = ""
    """The user name for the IMAP login. If it is empty, `address` is used."""
    imap_password: SecretStr = SecretStr("")
    imap_folder: str = "INBOX"
    imap_tls: Tls = "auto"
    imap_ca_file: Path | None = None
    imap_poll_s: float = Field(default=5.0, gt=0)
    """The number of seconds between checks for new emails."""
    imap_skip_backlog: bool = True
    """Whether to skip read, answered or old emails that the mailbox held at the first connection."""
    imap_backlog_days: int = Field(default=7, ge=0, le=36_500)
    """An email is skipped as old if it arrived more than this many days before the first connection."""
    mail_listen_host: str = "127.0.0.1"
    """The address on which the SMTP and LMTP servers listen. Make sure that only our own mail server can
    reach it, because support trusts what the connecting server says."""
    smtp_listen_port: int = Field(default=0, ge=0, le=65_535)
    """The port on which support receives emails by SMTP. 0 turns the SMTP server off."""
    lmtp_listen_port: int = Field(default=0, ge=0, le=65_535)
    """The port on which support receives emails by LMTP. 0 turns the LMTP server off."""
    max_message_bytes: int = Field(default=120_000_000, ge=10_000)
    """The maximum size of an incoming email. A larger email is truncated if it comes from the IMAP mailbox,
    and refused if it comes by SMTP or LMTP."""

    authserv_id: str = ""
    """The name that our own mail server uses in its Authentication-Results headers (RFC 8601). If both this
    and `mail_provider` are empty, no sender is authenticated, and every email is quarantined."""
    received_hops: int = Field(default=1, ge=1, le=10)
    """The number of Received headers that our own servers add. The sender can forge any header below them."""
    auth_results_below_received: bool = False
    """Whether our mail server puts its Authentication-Results header directly below its Received header
    instead of above. The server must then remove incoming headers that bear its name (RFC 8601 section 5)."""

    smtp_host: str = ""
    """The SMTP relay for outgoing emails. If it is empty, the emails wait in the outbox."""
    smtp_port: int = Field(default=25, ge=1, le=65_535)
    smtp_user: str = ""
    smtp_password: SecretStr = SecretStr("")
    smtp_tls: Tls = "auto"
    smtp_ca_file: Path | None = None
    smtp_daily_limit: int | None = Field(default=None, ge=0)
    """The number of emails that the relay accepts in 24 hours, or 0 for no limit. Bulk email is delayed so
    that it does not use up the limit. By default, only Microsoft's and Google's relays have a limit."""
    max_attachment_bytes: int = Field(default=10_000_000, ge=0, le=25_000_000)
    """The maximum total size of the attachments of one reply. Encoding makes them a third larger, and the
    relay and the customers' mail servers must accept that larger size."""
    domain: str = ""
    """The domain in the Message-IDs of outgoing emails. If it is empty, the domain of `address` is used."""
    return_address: ReturnAddress = ""
    """The address for bounces, which must deliver to this service. A `*` is replaced by a token that is
    unique to each email, and identifies its bounces. The default is `address` with `+*` before the @."""

    zammad_secret: SecretStr = SecretStr("")
    """The key with which Zammad signs its webhook calls. If it is empty, all calls are refused."""
    zammad_accounts: dict[str, str] = Field(default={})
    """Maps the names of Zammad's organizations to accounts. A match by a contact's address takes priority."""
    zammad_severities: dict[str, Severity] = Field(
        default={"1 low": "limited", "2 normal": "moderate", "3 high": "serious"}
    )
    """Maps Zammad's priorities to severities. A tag such as `severity:down` takes precedence."""
    zammad_minutes_per_unit: float = Field(default=1.0, gt=0, le=10_000)
    """Minutes in one unit of Zammad's time accounting."""
    zammad_kind_field: str = "garant_kind"
    """The Zammad field that holds a ticket's kind. A tag such as `kind:bug` takes precedence."""
    zammad_severity_field: str = "garant_severity"
    """The Zammad field that holds a ticket's severity. It overrides the priority, but not a severity tag."""
    zammad_closed_states: str = "closed,merged,removed"
    """The names of Zammad's states in which a ticket is closed, with commas between them."""

    zendesk_url: str = ""
    """Zendesk's URL, such as https://example.zendesk.com. If it is empty, Zendesk is not polled."""
    zendesk_client_id: str = ""
    zendesk_client_secret: SecretStr = SecretStr("")
    zendesk_since: Annotated[date | None, BeforeValidator(lambda day: day or None)] = Field(
        default=None, ge=date(2000, 1, 1)
    )
    """The earliest creation date of the Zendesk tickets to read. By default, only tickets that were created
    since the first start are read. A date can only add earlier tickets to those."""
    zendesk_severities: dict[Literal["low", "normal", "high", "urgent"], Severity] = Field(
        default={"low": "limited", "normal": "moderate", "high": "serious", "urgent": "down"}
    )
    """Maps Zendesk's priorities to severities. A tag such as `severity_down` takes precedence."""
    zendesk_time_field: str = "Total time spent (sec)"
    """The title or id of the ticket field with the total logged time, in seconds."""
    zendesk_bot_users: Annotated[tuple[int, ...], NoDecode, BeforeValidator(_split_addresses)] = ()
    """The ids of Zendesk agents that are bots, separated by commas. Their comments are not responses."""

    @field_validator("zendesk_url")
    @classmethod
    def _check_zendesk(cls, url: str) -> str:
        if url and not re.fullmatch(r"(https://[\w.-]+|http://(127\.0\.0\.1|localhost))(:\d+)?/?", url):
            raise ValueError("write it as https://example.zendesk.com, without a path")
        return url.rstrip("/").lower()

    @field_validator("staff")
    @classmethod
    def _lower_case(cls, addresses: tuple[str, ...]) -> tuple[str, ...]:
        return tuple(dict.fromkeys(address.lower() for address in addresses))

    _check_console = field_validator("console_url", "portal_url")(check_web_address)

    @field_validator("terms_url", "oauth_token_url")
    @classmethod
    def _check_link(cls, url: str) -> str:
        if url and not url.startswith(("https://", "http://")):
            raise ValueError("a link begins with https:// or http://")
        return url

    @model_validator(mode="after")
    def _apply_preset(self) -> Self:
        """Fill in unset server settings from the preset of `mail_provider`. The SMTP port and user are filled
        in only for the provider's own relay, so that no other relay gets a login by accident."""
        if (preset := PROVIDERS.get(self.mail_provider)) is None:
            return self
        given = set(self.model_fields_set)
        values: dict[str, object] = {"imap_host": preset.imap_host, "smtp_host": preset.smtp_host}
        if "smtp_host" not in given or find_relay_provider(self.smtp_host) is preset:
            values["smtp_port"] = 465 if self.smtp_tls == "implicit" else 587
            values["smtp_user"] = self.imap_user or self.address
        for name in values.keys() - given:
            setattr(self, name, values[name])
        return self

    def imap_login(self) -> Login | None:
        """The method of logging in to the mailbox, or None if no mailbox is configured."""
        return login_kind(self, self.imap_password) if self.imap_host else None

    def smtp_login(self) -> Login | None:
        """The method of logging in to the mail relay, or None if there is no relay or it needs no login."""
        return login_kind(self, self.smtp_password) if self.smtp_host and self.smtp_user else None

    def id_domain(self) -> str:
        """The domain of our Message-IDs."""
        return self.domain or domain_of(self.address)

    def receives_email(self) -> bool:
        """Whether emails to `address` reach this service, by IMAP, SMTP or LMTP."""
        return bool(self.imap_host or self.smtp_listen_port or self.lmtp_listen_port)

    def verifies_senders(self) -> bool:
        """Whether senders can be authenticated, which requires `authserv_id` or `mail_provider` to be set."""
        return bool(self.authserv_id or self.mail_provider)

    def mailbox(self) -> Mailbox | None:
        """The connection settings of the IMAP mailbox, or None if there is none. Raises SettingsInvalid."""
        if not self.imap_host:
            return None
        return Mailbox(
            self.imap_host,
            self.imap_port,
            self.imap_user or self.address,
            self.imap_password.get_secret_value(),
            folder=self.imap_folder,
            tls=self.imap_tls,
            ca_file=None if self.imap_ca_file is None else str(self.imap_ca_file),
            poll_s=self.imap_poll_s,
            max_bytes=self.max_message_bytes,
            tokens=access_tokens(self, self.imap_login(), self.imap_user or self.address),
        )

    @property
    def set_zone(self) -> str | None:
        """The value of `zone` if it was set explicitly, and otherwise None."""
        return self.zone if "zone" in self.model_fields_set else None

    def relay(self) -> SmtpRelay | None:
        """The connection settings of the mail relay, or None if there is none. Raises SettingsInvalid."""
        if not self.smtp_host:
            return None
        return SmtpRelay(
            self.smtp_host,
            self.smtp_port,
            self.smtp_user,
            self.smtp_password.get_secret_value(),
            self.smtp_tls,
            ca_file=None if self.smtp_ca_file is None else str(self.smtp_ca_file),
            tokens=access_tokens(self, self.smtp_login(), self.smtp_user),
        )

    def sending_limits(self) -> SendingLimits:
        """The numbers of emails that the relay accepts per day and per minute."""
        provider, per_day = find_relay_provider(self.smtp_host), self.smtp_daily_limit
        if provider is None or per_day == 0:
            return SendingLimits(per_day or 0)
        is_free = self.smtp_user.lower().endswith(("@gmail.com", "@googlemail.com"))
        return SendingLimits(
            per_day or (FREE_GMAIL_PER_DAY if is_free else provider.per_day), provider.per_minute
        )

    def delivery(self) -> DeliveryOptions:
        """The options for sending emails. If this service receives email, each outgoing email normally gets a
        unique return address that identifies its bounces."""
        provider = find_relay_provider(self.smtp_host)
        if provider is None and self.smtp_login() not in (None, "password"):
            provider = PROVIDERS.get(self.mail_provider)
        options = DeliveryOptions(self.address, limits=self.sending_limits())
        if provider is not None:
            options = replace(options, connections=provider.connections)
        if not self.receives_email():
            return options
        # Providers need the plain address. Microsoft throttles a mailbox that keeps trying another sender,
        # and Google replaces the sender.
        usual = self.address if provider else self.address.replace("@", "+*@")
        return_address = self.return_address or usual
        if "*" not in return_address:
            return replace(options, return_address=return_address)
        return replace(options, own_return_address=return_address)


TOKEN = Token("support", "GARANT_SUPPORT_TOKEN")
