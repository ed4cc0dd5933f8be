"""Settings that cannot work are refused when the service starts, and bounces come where we can read them."""

from __future__ import annotations

from typing import Any

import pytest

from services.support.mail.servers.options import DeliveryOptions
from services.support.settings import SupportSettings
from shared.settings import SettingsInvalid

OURS = "support@a.example"


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("zone", "Europe/Atlantis"),
        ("address", "support@a.example\r\nBcc: x@a.example"),
        ("staff", "one@a.example, nobody"),
        ("terms_url", "javascript:alert(1)"),
        ("staff_language", "es"),
        ("return_address", "support@*.example"),
        ("return_address", "*-*@a.example"),
    ],
)
def test_a_wrong_setting_is_named(name: str, value: str) -> None:
    with pytest.raises(SettingsInvalid, match=f"^GARANT_SUPPORT_{name.upper()}"):
        SupportSettings(**{name: value})


@pytest.mark.parametrize(
    ("settings", "options"),
    [
        ({}, DeliveryOptions(OURS)),
        ({"imap_host": "mail.example"}, DeliveryOptions(OURS, "support+*@a.example")),
        ({"lmtp_listen_port": 24, "return_address": "*@b.example"}, DeliveryOptions(OURS, "*@b.example")),
        ({"imap_host": "mail.example", "return_address": "b@b.example"}, DeliveryOptions("b@b.example")),
    ],
)
def test_each_email_has_a_return_address_of_its_own_if_bounces_reach_us(
    settings: dict[str, Any], options: DeliveryOptions
) -> None:
    assert SupportSettings(address=OURS, **settings).delivery() == options


def test_staff_are_a_list_with_commas() -> None:
    assert SupportSettings(staff="A@b.example, c@d.example").staff == ("a@b.example", "c@d.example")
