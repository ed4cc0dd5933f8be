"""The console words why an invoice waits by billing's code, whatever the message says."""

import re
from typing import get_args

import pytest

from garant.choices import LANGUAGES
from garant.client.billing.overview import Reason
from services.console.invoicing_words import _BLOCKED_TEXTS, word_blocked
from services.console.rendering import read_locale
from tests.kit.source_files import ROOT, sources

SHOWN_AS_MESSAGE = {"seller", "other"}


def test_each_code_of_billing_begins_with_a_released_reason_and_has_its_text():
    files = [(ROOT / path).read_text() for path in sources("services/billing")]
    text = "".join(one for one in files if "InvoiceBlocked" in one)
    values = re.findall(r'code ?= ?(".*)', text)
    codes = {code for value in values for code in re.findall(r'"([a-z/-]+)"', value)}
    assert {code.partition("/")[0] for code in codes} == set(get_args(Reason))
    assert codes - SHOWN_AS_MESSAGE == set(_BLOCKED_TEXTS)
    for language in LANGUAGES:
        locale = read_locale(language, "layout")
        assert all(word_blocked(locale, "", code).endswith(".") for code in _BLOCKED_TEXTS)


@pytest.mark.parametrize("code", [None, "", "other", "seller/of-a-later-release"])
def test_without_a_known_code_the_message_is_shown(code):
    message = "the seller has no VAT rate"
    assert word_blocked(read_locale("de", "layout"), message, code) == message
