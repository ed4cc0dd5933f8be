"""Terms are shown before they are published, and the API passes over none of their keys."""

from __future__ import annotations

import json

import pytest

from services.billing.api import build_api as build_billing_api
from services.support.api import build_api as build_support_api
from services.support.settings import SupportSettings
from shared.api_client import STATUS, RequestRefused
from shared.codec import decode_event
from shared.database import wall_clock
from shared.terms import BUILT_IN
from tests.billing.helper import RULES, billing_database
from tests.commands.helper import TOKEN, garant, refusal, run, serve_api
from tests.support.helper import support_database
from tests.terms_drafts.status_api import serve_terms


@pytest.fixture
def published(tmp_path, clean_environment):
    clean_environment.setenv("GARANT_HOME", str(tmp_path))  # without the tokens of billing and support
    with serve_terms(tmp_path) as events:
        yield events


@pytest.fixture
def write(tmp_path):
    def write(options, old="", new=""):
        (tmp_path / "terms.yaml").write_text(garant(f"terms template --yaml {options}").replace(old, new))
        return str(tmp_path / "terms.yaml")

    return write


def changes(text):
    return [line.split()[1:] for line in text.splitlines() if line.startswith("*")]


def test_first_terms_begin_in_the_past_and_a_dry_run_shows_what_is_published(published, write):
    file = write("--effective-on 2025-01-01 --holidays CH --years 2025", "99.5", "99,9 %")
    shown = garant("terms publish --dry-run", file)
    assert changes(shown)[:2] == [
        ["uptime.target_percent", "99.5", "99.9"],
        ["support.holidays.2025-01-01", "no", "holiday", "closed"],
    ]
    assert "Changes (*): 5." in shown
    assert "credits may change" in shown
    assert "Nobody is emailed" in shown
    assert published == []

    result = run("terms publish", file)
    assert shown.startswith(result.stderr)
    assert changes(result.stderr) == changes(shown)
    assert (
        result.stdout == "version: 2025-01-01\neffective on: 2025-01-01\nstate: in force\nverdict: accepted\n"
    )
    assert "only the first terms" in refusal("terms publish --dry-run", write("--effective-on 2025-02-01"))
    assert len(published) == 1


def test_terms_are_compared_with_those_that_would_apply_on_their_first_day(published, write):
    garant("terms publish", write("--effective-on 2097-01-01", "99.5", "99"))
    garant("terms publish", write("--effective-on 2099-01-01", "99.5", "98"))
    shown = garant("terms publish --dry-run", write("--effective-on 2098-01-01"))
    assert changes(shown) == [["uptime.target_percent", "99", "99.5"]]
    assert "only until version 2099-01-01 begins" in shown
    assert "No holidays are listed for 2098" in shown
    assert "Every customer with an active subscription is emailed" in shown
    again = write("--effective-on 2099-01-01", "version: 2099-01-01", "version: second")
    assert "They replace version 2099-01-01" in garant("terms publish --dry-run", again)


def test_the_contacts_of_customers_with_an_active_subscription_are_named(published, write, tmp_path_factory):
    with (
        billing_database("sqlite", tmp_path_factory.mktemp("billing")) as billing,
        support_database("sqlite", tmp_path_factory.mktemp("support")) as support,
        serve_api(build_billing_api(billing, RULES, TOKEN, wall_clock, list, list), "billing"),
        serve_api(build_support_api(support, SupportSettings(), TOKEN, wall_clock, list, list), "support"),
    ):
        assert "no subscription is active" in garant("terms publish --dry-run", write(""))
        for number, account in enumerate(("active", "active", "silent", "ended", "future")):
            first_day = "2099-01-01" if account == "future" else "2025-01-01"
            garant(
                f"subscription start S-{number} --account {account} --price 100 --target app --starts-on",
                first_day,
            )
            options = "--no-notifications" if account == "silent" else ""
            garant(
                f"contact put C-{number} --account {account} {options} --address", f"eva{number}@example.ch"
            )
        garant("subscription cancel S-3 2026-01-01")
        shown = garant("terms publish --dry-run", write(""))
    assert shown[shown.index("Emails") :].splitlines()[:4] == [
        "Emails: 2, to these customers (2), as `major` is true:",
        "  silent: no contact yet; the email waits for one",
        "  active: eva0@example.ch, eva1@example.ch",
        "",
    ]


def test_the_api_refuses_unknown_keys_but_the_log_is_read_as_before(published):
    body = json.loads(garant("terms template"))
    body["terms"]["support"]["week"]["thur"] = [["08:00", "12:00"]]
    body["terms"]["uptime"]["credit"]["cap"] = 30
    with pytest.raises(RequestRefused) as refused:
        STATUS.post("/terms", body)
    assert (refused.value.status, set(refused.value.fields), published) == (422, {"thur", "cap"}, [])
    assert "terms.support.week.thur: is not known here; did you mean `thu`?" in str(refused.value)
    assert decode_event(json.dumps({"type": "TermsPublished", **body}).encode()).terms == BUILT_IN
