"""The settings of the console (`GARANT_CONSOLE_...`)."""

from __future__ import annotations

import re
from urllib.parse import urlsplit

from pydantic import Field, SecretStr, field_validator
from pydantic_settings import SettingsConfigDict

from garant.choices import Role
from garant.client.tokens import Token
from garant.errors import OperatorError
from services.console.people import LOCAL_PEOPLE, Person
from shared.security.ip_addresses import is_loopback_host
from shared.security.proxies import is_local_url
from shared.settings import Settings, ZoneName, check_web_address

SESSION_KEY = Token("console", "GARANT_CONSOLE_SESSION_KEY")
"""The secret that signs sessions."""
SIGN_IN_ADVICE = (
    "Set GARANT_CONSOLE_OIDC_ISSUER to your identity provider, or GARANT_CONSOLE_EMAIL_SIGN_IN=true; or, "
    "where everybody who reaches the console may do everything, GARANT_CONSOLE_LOCAL_SIGN_IN=true."
)
_ADDRESS_OR_DOMAIN = re.compile(r"[a-z0-9._%+'-]*@[a-z0-9-]+(\.[a-z0-9-]+)+")


class SignInMissing(OperatorError):
    """The sign-in settings would let nobody sign in, or would open the console to everybody."""


class ConsoleSettings(Settings):
    """The console's settings. If `session_key` is empty, it is read from `GARANT_HOME/console.token`."""

    model_config = SettingsConfigDict(env_prefix="GARANT_CONSOLE_", extra="ignore", env_ignore_empty=True)

    host: str = "127.0.0.1"
    port: int = Field(default=28085, ge=1, le=65_535)
    public_url: str = ""
    """The console's URL for staff, such as https://console.example.com. If empty, http://127.0.0.1:`port`."""
    customer_url: str = ""
    """The base URL of the pages that explain credits to customers. If empty, the console's URL is used."""
    portal_url: str = ""
    """The URL of the customer portal, or empty if there is no portal."""
    dashboards_url: str = ""
    """The URL of the Grafana dashboards, to which the console links."""
    zone: ZoneName = "Europe/Zurich"
    """The time zone in which times are shown. By default it is the terms' zone: see `ConsoleZone`."""
    session_key: SecretStr = SecretStr("")
    email_sign_in: bool = False
    """Whether invited staff sign in with passkeys and links. If so, there is no other way to sign in."""
    oidc_issuer: str = ""
    """The identity provider, such as https://login.example.com/realms/staff."""
    oidc_client_id: str = ""
    oidc_client_secret: SecretStr = SecretStr("")
    oidc_scope: str = "openid profile groups"
    """The OpenID Connect scopes to request. By default, `groups` is left out if the provider does not know
    it, and `email` is added if roles are granted by address."""
    oidc_groups_claim: str = "groups"
    support_group: str = "garant-support"
    billing_group: str = "garant-billing"
    operations_group: str = "garant-operations"
    auditor_group: str = "garant-auditor"
    admin_group: str = ""
    support_addresses: str = ""
    """The verified email addresses and `@example.com` domains that get the support role, comma-separated."""
    billing_addresses: str = ""
    operations_addresses: str = ""
    auditor_addresses: str = ""
    admin_addresses: str = ""
    local_sign_in: bool = False
    """If true, anyone who reaches the console can sign in as anybody, without a password. If false, only
    people on this machine can sign in without a password."""
    tunnel_sign_in: bool = False
    """Lets a console without an identity provider listen on the network, as a pod must for its health checks.
    People still sign in only from this machine or through a tunnel."""
    local_staff: str = Field(default="", pattern=r"^( *[A-Za-z0-9_.@-]{1,100} *(,|$))*$")
    """Comma-separated user names that can sign in without a password, each with every role but auditor. If
    empty, five made-up people with one role each are offered."""

    _check_addresses = field_validator(
        "public_url", "customer_url", "portal_url", "dashboards_url", "oidc_issuer"
    )(check_web_address)

    @field_validator(*(f"{role}_addresses" for role in Role))
    @classmethod
    def _check_people(cls, text: str) -> str:
        if not all(_ADDRESS_OR_DOMAIN.fullmatch(one) for one in _split(text)):
            raise ValueError("write name@example.com or @example.com, separated by commas")
        return text

    @property
    def secure(self) -> bool:
        """Whether browsers reach the console over https only."""
        return self.public_url.startswith("https://")

    @property
    def groups(self) -> dict[str, Role]:
        """Maps each identity provider group to a role. If a group gives several roles, only one is kept."""
        return {self.group_of(role): role for role in Role if self.group_of(role)}

    def group_of(self, role: Role) -> str:
        """The group of the identity provider that gives the role."""
        return str(getattr(self, f"{role}_group"))

    def addresses_of(self, role: Role) -> list[str]:
        """The addresses and `@domains` that give the role, in lower case."""
        return _split(getattr(self, f"{role}_addresses"))

    @property
    def grants_by_address(self) -> bool:
        return any(self.addresses_of(role) for role in Role)

    @property
    def callback_url(self) -> str:
        """The URL to which the identity provider redirects people after they sign in."""
        return f"{self.url}/sign-in/callback"

    @property
    def local_people(self) -> tuple[Person, ...]:
        """The staff accounts that are offered without a password, if there is no identity provider."""
        names = dict.fromkeys(self.local_staff.replace(",", " ").split())
        roles = (Role.SUPPORT, Role.BILLING, Role.OPERATIONS, Role.ADMIN)
        return tuple(Person(name, name, roles) for name in names) or LOCAL_PEOPLE

    @property
    def url(self) -> str:
        """Where browsers find the console."""
        return self.public_url or f"http://127.0.0.1:{self.port}"

    @property
    def customer_page_url(self) -> str:
        """Where customers find the pages that explain their credits."""
        return self.customer_url or self.url

    @property
    def is_local_only(self) -> bool:
        """Whether staff pages are restricted to this machine, because signing in needs no password."""
        return not (self.oidc_issuer or self.email_sign_in or self.local_sign_in)

    @property
    def own_names(self) -> tuple[str, ...]:
        """The host names that a console without passwords accepts, or () if it accepts any. This prevents DNS
        rebinding, in which a foreign site points its own name at this machine."""
        if not self.is_local_only or self.tunnel_sign_in:
            return ()
        own = (urlsplit(url).hostname for url in (self.public_url, self.customer_url))
        return ("127.0.0.1", "localhost", "::1", self.host, *(name for name in own if name))

    def check_sign_in(self) -> None:
        """Raises SignInMissing if the sign-in settings are inconsistent or leave the console exposed."""
        if self.oidc_issuer and self.email_sign_in:
            raise SignInMissing("Set GARANT_CONSOLE_OIDC_ISSUER or GARANT_CONSOLE_EMAIL_SIGN_IN, not both.")
        if self.oidc_issuer:
            if not self.oidc_client_id or not self.public_url:
                raise SignInMissing(
                    "GARANT_CONSOLE_OIDC_ISSUER is set: set GARANT_CONSOLE_OIDC_CLIENT_ID, too, and "
                    "GARANT_CONSOLE_PUBLIC_URL to the address at which staff find the console. The identity "
                    "provider must know both."
                )
        elif self.is_local_only and not is_local_url(self.url):
            raise SignInMissing(
                "GARANT_CONSOLE_PUBLIC_URL is an address that others can reach, and the console has no "
                f"sign-in. {SIGN_IN_ADVICE}"
            )
        elif self.is_local_only and not (self.tunnel_sign_in or is_loopback_host(self.host)):
            raise SignInMissing(
                f"The console listens on {self.host}, where others can reach it, and has no sign-in. "
                f"{SIGN_IN_ADVICE}"
            )


def _split(addresses: str) -> list[str]:
    return re.findall(r"[^\s,;]+", addresses.lower())
