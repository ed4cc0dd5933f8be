"""The settings of the support service (`GARANT_SUPPORT_...`), and its token."""

from __future__ import annotations

import re
from datetime import date
from pathlib import Path
from typing import Annotated, Literal, Self

from msgspec.structs import replace
from pydantic import AfterValidator, BeforeValidator, Field, SecretStr, field_validator, model_validator
from pydantic_settings import NoDecode, SettingsConfigDict

from garant.client.support.setup import Login
from garant.client.tokens import Token
from garant.email_address import InvalidAddress, domain_of, normalize_address
from garant.events import Severity
from services.support.mail_servers.mail_providers import FREE_GMAIL_PER_DAY, PROVIDERS, find_relay_provider
from services.support.mail_servers.oauth_grant import access_tokens, login_kind
from services.support.mail_servers.options import DeliveryOptions, Mailbox, SendingLimits, SmtpRelay, Tls
from shared.alerts.kinds import parse_kinds
from shared.locales.locale import Language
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
"""name@domain."""
ReturnAddress = Annotated[str, AfterValidator(_check_return_address)]
"""name@domain with at most one `*` before the @, or empty."""
Addresses = Annotated[tuple[Address, ...], NoDecode, BeforeValidator(_split_addresses)]
"""Addresses separated by commas."""


class SupportSettings(ServiceSettings):
    model_config = SettingsConfigDict(env_prefix="GARANT_SUPPORT_", extra="ignore")

    port: int = Field(default=28084, ge=1, le=65_535)
    zone: ZoneName = "Europe/Zurich"
    """The time zone of dates in emails and on pages. Unless it is set, the terms decide: see `local_zone`."""

    address: Address = "support@garant.example"
    """The address that customers write to. Every email that we send comes from it."""
    aliases: Addresses = ()
    """Other addresses whose emails reach the same mailbox, separated by commas. No reply goes to them."""
    sender_name: str = "Support"
    """The name beside `address` in emails about tickets and in notifications."""
    vendor: str = "Garant"
    """Who signs notifications."""
    product: str = "Garant"
    """What is subscribed to, as customers call it."""
    terms_url: str = ""
    """Where the terms of service can be read; empty: no link."""
    console_url: str = ""
    """Where staff find the console, for the links in emails to them; empty: no links."""
    portal_url: str = ""
    """Where customers find their portal, for the links in emails to them; empty: there is none."""
    portal_tickets: bool | None = None
    """Whether customers can open tickets in the portal. Empty: see `can_open_tickets`."""
    default_severity: Severity = "moderate"
    default_language: Language = "fr"
    """The language for senders without a customer."""
    staff: Addresses = ()
    """Addresses of the people who answer tickets, separated by commas. They are told of first responses that
    are at risk or missed."""
    staff_language: Language = "fr"
    alert_to: Addresses = ()
    """Who gets alerts by email, separated by commas; empty: `staff`, or else the invited people by role."""
    alert_kinds: Annotated[str, AfterValidator(_check_kinds)] = "all"
    """Which alerts are emailed: all, none, or some of target, ticket, budget and outage."""
    reopen_days: int = Field(default=30, ge=0, le=3_650)
    """For so many days after it was closed a ticket is reopened by an email to it; later a new one is
    opened."""
    acknowledgements_per_hour: int = Field(default=10, ge=0)
    """How many automatic acknowledgements one sender gets within an hour. The tickets are opened all the
    same."""
    tickets_per_hour: int = Field(default=100, ge=1)
    """How many tickets one sender's emails open within an hour. Further emails, as when monitoring goes wild,
    wait in quarantine."""

    mail_provider: Literal["", "microsoft", "google"] = ""
    """Microsoft 365 or Google Workspace: its preset fills in the mail settings that are not set."""
    oauth_tenant: str = Field(default="", pattern=r"^[\w.-]*$")
    """Microsoft's directory (tenant) ID, or one of its domains."""
    oauth_client_id: str = ""
    oauth_client_secret: SecretStr = SecretStr("")
    oauth_refresh_token: SecretStr = SecretStr("")
    """Empty: the application logs in as itself."""
    oauth_service_account_key: SecretStr = SecretStr("")
    """The text of a Google service account's JSON key."""
    oauth_token_url: str = ""
    """Empty: the preset's."""
    oauth_scope: str = ""
    """Empty: the preset's."""
    oauth_ca_file: Path | None = None

    imap_host: str = ""
    """The server of the mailbox of `address`; empty: no mailbox is read."""
    imap_port: int = Field(default=993, ge=1, le=65_535)
    imap_user: str = ""
    """Empty: `address`."""
    imap_password: SecretStr = SecretStr("")
    imap_folder: str = "INBOX"
    imap_tls: Tls = "auto"
    imap_ca_file: Path | None = None
    imap_poll_s: float = Field(default=5.0, gt=0)
    """How often to look for new emails."""
    imap_skip_backlog: bool = True
    """Whether emails from before the first connection are skipped if they are read, answered or old."""
    imap_backlog_days: int = Field(default=7, ge=0, le=36_500)
    """An email that came more days than this before the first connection is old."""
    mail_listen_host: str = "127.0.0.1"
    """Where SMTP and LMTP listen. Only our own mail server may reach it: what it says is believed."""
    smtp_listen_port: int = Field(default=0, ge=0, le=65_535)
    """0: off."""
    lmtp_listen_port: int = Field(default=0, ge=0, le=65_535)
    """0: off."""
    max_message_bytes: int = Field(default=120_000_000, ge=10_000)
    """Of a larger email in the mailbox only the beginning is stored; by SMTP and LMTP it is refused."""

    authserv_id: str = ""
    """The name under which our own mail server says what it verified (RFC 8601). Empty: no sender is
    authenticated, and every email waits in quarantine."""
    received_hops: int = Field(default=1, ge=1, le=10)
    """How many Received headers our own servers add. The sender may have written whatever is below them."""
    auth_results_below_received: bool = False
    """Whether our server puts its Authentication-Results right below its Received instead of above. It must
    then remove those that bear its name from emails that come in (RFC 8601 section 5)."""

    smtp_host: str = ""
    """The relay that takes the emails that we send; empty: they wait."""
    smtp_port: int = Field(default=25, ge=1, le=65_535)
    smtp_user: str = ""
    smtp_password: SecretStr = SecretStr("")
    smtp_tls: Tls = "auto"
    smtp_ca_file: Path | None = None
    smtp_daily_limit: int | None = Field(default=None, ge=0)
    """How many emails the relay takes in 24 hours; bulk email waits before it uses them up. 0: no limit.
    Empty: the limit of Microsoft's or Google's relay, and none for any other."""
    max_attachment_bytes: int = Field(default=10_000_000, ge=0, le=25_000_000)
    """How large the files in an answer may be in all. On their way they grow by a third: the relay and
    customers' mail servers have to accept that."""
    domain: str = ""
    """The domain of our Message-IDs; empty: the one of `address`."""
    return_address: ReturnAddress = ""
    """Where bounces come; mail to it must reach us. A `*` stands for what is different in each email, by
    which its bounces are recognised. Empty: `address` with +* before the @."""

    zammad_secret: SecretStr = SecretStr("")
    """The key with which Zammad signs its webhooks; empty: they are refused."""
    zammad_accounts: dict[str, str] = Field(default={})
    """The account of each of Zammad's organizations, by name. Contacts' addresses come first."""
    zammad_severities: dict[str, Severity] = Field(
        default={"1 low": "limited", "2 normal": "moderate", "3 high": "serious"}
    )
    """The severity of each of Zammad's priorities. A tag such as `severity:down` comes first."""
    zammad_minutes_per_unit: float = Field(default=1.0, gt=0, le=10_000)
    """Minutes in one unit of Zammad's time accounting."""
    zammad_kind_field: str = "garant_kind"
    """The field of Zammad's tickets that holds the kind of ticket. A tag such as `kind:bug` comes first."""
    zammad_severity_field: str = "garant_severity"
    """The field of Zammad's tickets with the severity. It comes after a tag, and before the priority."""
    zammad_closed_states: str = "closed,merged,removed"
    """The names of Zammad's states in which a ticket is closed, with commas between them."""

    zendesk_url: str = ""
    """Such as https://example.zendesk.com; empty: Zendesk is not read."""
    zendesk_client_id: str = ""
    zendesk_client_secret: SecretStr = SecretStr("")
    zendesk_since: Annotated[date | None, BeforeValidator(lambda day: day or None)] = Field(
        default=None, ge=date(2000, 1, 1)
    )
    """Tickets that were created from this day on are read, too. Empty: only those since the first start."""
    zendesk_severities: dict[Literal["low", "normal", "high", "urgent"], Severity] = Field(
        default={"low": "limited", "normal": "moderate", "high": "serious", "urgent": "down"}
    )
    """The severity of each of Zendesk's priorities. A tag such as `severity_down` comes first."""
    zendesk_time_field: str = "Total time spent (sec)"
    """The title or id of the ticket field with the total logged time, in seconds."""
    zendesk_bot_users: Annotated[tuple[int, ...], NoDecode, BeforeValidator(_split_addresses)] = ()
    """The ids of agents that are programs, separated by commas. Their comments are no responses."""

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
        """Fill in the provider's servers. A relay of somebody else gets no login that was not asked for."""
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
        """How we log in to the mailbox; None where there is none."""
        return login_kind(self, self.imap_password) if self.imap_host else None

    def smtp_login(self) -> Login | None:
        """How we log in to the relay; None where we do not."""
        return login_kind(self, self.smtp_password) if self.smtp_host and self.smtp_user else None

    def id_domain(self) -> str:
        """The domain of our Message-IDs."""
        return self.domain or domain_of(self.address)

    def receives_email(self) -> bool:
        """Whether emails to `address` reach this service, by IMAP, SMTP or LMTP."""
        return bool(self.imap_host or self.smtp_listen_port or self.lmtp_listen_port)

    def verifies_senders(self) -> bool:
        """Whether it is known where our mail server or provider says what it verified."""
        return bool(self.authserv_id or self.mail_provider)

    def mailbox(self) -> Mailbox | None:
        """Our mailbox, if there is one. Raises SettingsInvalid."""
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
        """The time zone, if it was set."""
        return self.zone if "zone" in self.model_fields_set else None

    def relay(self) -> SmtpRelay | None:
        """The mail relay that takes the emails that we send, if there is one. Raises SettingsInvalid."""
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
        """How many emails the relay takes."""
        provider, per_day = find_relay_provider(self.smtp_host), self.smtp_daily_limit
        if provider is None or per_day == 0:
            return SendingLimits(per_day or 0)
        is_free = self.smtp_user.lower().endswith(("@gmail.com", "@googlemail.com"))
        return SendingLimits(
            per_day or (FREE_GMAIL_PER_DAY if is_free else provider.per_day), provider.per_minute
        )

    def delivery(self) -> DeliveryOptions:
        """How emails go out: each with a return address of its own, if bounces reach us."""
        provider = find_relay_provider(self.smtp_host)
        if provider is None and self.smtp_login() not in (None, "password"):
            provider = PROVIDERS.get(self.mail_provider)
        options = DeliveryOptions(self.address, limits=self.sending_limits())
        if provider is not None:
            options = replace(options, connections=provider.connections)
        if not self.receives_email():
            return options
        # Microsoft throttles a mailbox that keeps trying another sender, and Google replaces the sender.
        usual = self.address if provider else self.address.replace("@", "+*@")
        return_address = self.return_address or usual
        if "*" not in return_address:
            return replace(options, return_address=return_address)
        return replace(options, own_return_address=return_address)


TOKEN = Token("support", "GARANT_SUPPORT_TOKEN")
