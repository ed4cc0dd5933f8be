"""Which roles people get, and what the console asks for, with what Keycloak, Entra and Google send."""

from urllib.parse import parse_qs, urlsplit

import pytest
import requests
from authlib.common.errors import AuthlibBaseError

from services.console.access import openid_connect
from services.console.access.openid_connect import IdentityProvider, NoRole, SignInFailed
from services.console.access.roles import GOOGLE, roles_of, why_no_role
from services.console.settings import ConsoleSettings
from shared.settings import SettingsInvalid

ISSUER = "https://login.example"
EVE = {"email": "Eve@Vendor.example", "email_verified": True}


def roles(claims, **settings):
    return roles_of(claims, ConsoleSettings(**settings))


def test_one_group_gives_every_role_that_names_it():
    same = {f"{role}_group": "staff" for role in ("support", "billing", "operations")}
    assert roles({"groups": ["staff"]}, **same) == ("support", "billing", "operations")


@pytest.mark.parametrize(
    ("claim", "claims"),
    [
        ("groups", {"groups": ["/garant-billing"]}),
        ("roles", {"roles": "garant-billing"}),
        ("realm_access.roles", {"realm_access": {"roles": ["offline_access", "garant-billing"]}}),
        ("https://vendor.example/roles", {"https://vendor.example/roles": ["garant-billing"]}),
        ("roles", {"roles": {"garant-billing": {"1": "vendor.example"}}}),
    ],
)
def test_roles_come_from_the_claim_that_is_set(claim, claims):
    assert roles(claims, oidc_groups_claim=claim) == ("billing",)
    assert roles(claims, oidc_groups_claim="another.claim") == ()


def test_a_group_may_be_set_with_its_whole_path():
    assert roles({"groups": ["/staff/billing"]}, billing_group="/staff/billing") == ("billing",)


@pytest.mark.parametrize(
    ("claims", "expected"),
    [
        (EVE, ("support", "auditor")),
        (EVE | {"email_verified": "true"}, ("support", "auditor")),
        ({"email": "max@vendor.example", "xms_edov": True}, ("auditor",)),
        (EVE | {"email_verified": False}, ()),
        (EVE | {"email_verified": "false"}, ()),
        ({"email": "eve@vendor.example"}, ()),
        (EVE | {"email": "eve@vendor.example.org"}, ()),
        (EVE | {"email": "eve@notvendor.example"}, ()),
        (EVE | {"email": "\u212aim@vendor.example"}, ()),
        (EVE | {"email": "max@vendor.example", "iss": GOOGLE}, ()),
        (EVE | {"email": "max@vendor.example", "iss": GOOGLE, "hd": "vendor.example"}, ("auditor",)),
    ],
)
def test_only_a_verified_address_gives_roles(claims, expected):
    lists = {"support_addresses": "kim@vendor.example, EVE@vendor.example"}
    assert roles(claims, **lists, auditor_addresses="@vendor.example") == expected


@pytest.mark.parametrize("text", ["vendor.example", "*@vendor.example", "@", "eve"])
def test_what_is_no_address_or_domain_is_refused(text):
    with pytest.raises(SettingsInvalid, match=r"GARANT_CONSOLE_SUPPORT_ADDRESSES.*@example.com"):
        ConsoleSettings(support_addresses=text)


def test_the_log_says_why_somebody_has_no_role_and_names_nobody():
    settings = ConsoleSettings()
    assert why_no_role(EVE, settings) == "the provider sent no claim groups, only email, email_verified"
    assert "too many groups" in why_no_role({"_claim_names": {"groups": "src1"}}, settings)


@pytest.fixture
def provider(monkeypatch):
    def make(scopes, issuer=ISSUER, **settings):
        found = {"issuer": issuer, "authorization_endpoint": f"{ISSUER}/auth", "scopes_supported": scopes}
        monkeypatch.setattr(openid_connect, "_get_json", lambda *_: found)
        return IdentityProvider(ConsoleSettings(oidc_issuer=ISSUER, oidc_client_id="c", **settings), ISSUER)

    return make


def scope(attempt):
    return parse_qs(urlsplit(attempt[0]).query)["scope"][0]


@pytest.mark.parametrize(
    ("known", "settings", "expected"),
    [
        (["openid", "profile", "email", "offline_access"], {}, "openid profile"),
        (["openid", "email", "profile"], {"support_addresses": "@vendor.example"}, "openid profile email"),
        (["openid", "profile", "groups"], {}, "openid profile groups"),
        (None, {}, "openid profile groups"),
        (["openid"], {"oidc_scope": "openid profile groups"}, "openid profile groups"),
    ],
)
def test_groups_are_asked_for_where_the_provider_knows_them(provider, known, settings, expected):
    assert scope(provider(known, **settings).begin()) == expected


def test_a_refused_scope_is_dropped_once_unless_it_was_set(provider):
    listing = provider(["groups"])
    again = listing.begin_again("error=invalid_scope", listing.begin()[1])
    assert scope(again) == "openid profile"
    assert listing.begin_again("code=1", again[1], groups_missing=True) is None
    assert listing.begin_again("error=access_denied", listing.begin()[1]) is None
    explicit = provider(["groups"], oidc_scope="openid groups")
    assert explicit.begin_again("error=invalid_scope", explicit.begin()[1]) is None


def test_a_provider_that_does_not_list_its_scope_for_groups_is_asked_again(provider):
    silent = provider(["openid", "profile"])
    again = silent.begin_again("code=1", silent.begin()[1], groups_missing=True)
    assert scope(again) == "openid profile groups"
    with pytest.raises(NoRole, match="no claim groups"):
        silent.finish("error=invalid_scope", again[1])


def test_entras_address_for_all_tenants_is_refused(provider):
    with pytest.raises(SignInFailed, match="your tenant's ID"):
        provider([], issuer=ISSUER + "/{tenantid}/v2.0").begin()


def test_a_secret_that_is_misread_in_the_header_is_sent_in_the_body(monkeypatch):
    sent = []

    def send(_session, request, **_):
        sent.append(parse_qs(request.body).get("client_secret"))
        answer = requests.Response()
        answer.status_code = 400
        answer._content = b'{"error": "%s"}' % (b"invalid_grant" if sent[-1] else b"unauthorized_client")
        return answer

    found = {
        "issuer": ISSUER,
        "token_endpoint": f"{ISSUER}/token",
        "token_endpoint_auth_methods_supported": ["client_secret_basic", "client_secret_post"],
    }
    monkeypatch.setattr(openid_connect, "_get_json", lambda *_: found)
    monkeypatch.setattr(requests.Session, "send", send)
    settings = ConsoleSettings(oidc_issuer=ISSUER, oidc_client_id="c", oidc_client_secret="a+b")  # noqa: S106

    with pytest.raises(AuthlibBaseError, match="invalid_grant"):
        IdentityProvider(settings, ISSUER).redeem_made_up_code()
    assert sent == [None, ["a+b"]]
