"""First terms say whether the built-in terms applied where that matters, and never confirm them unasked."""

from __future__ import annotations

import json
from datetime import date, timedelta
from types import SimpleNamespace

import pytest

from garant.client import STATUS, SUPPORT, RequestRefused
from garant.client.status.terms import PUBLISH_TERMS
from garant.client.support.setup import GET_SETUP
from garant.terms import BUILT_IN
from services.support.api import build_api
from services.support.settings import SupportSettings
from shared.database import wall_clock
from shared.web.peer_client import PeerClient
from tests.cli.kit.commands import TOKEN, garant, refusal, run, serve_api
from tests.kit.stored_terms import store_terms
from tests.services.status.kit.plans import GOLD, journal_of
from tests.services.support.kit.basics import support_database
from tests.shared.kit.status_api import serve_terms

OLDEST, LATER = GOLD.starts_on, GOLD.starts_on + timedelta(days=1)


@pytest.fixture
def vendor(tmp_path, clean_environment):
    """Status and support of a vendor whose one subscription starts on OLDEST."""
    clean_environment.setenv("GARANT_HOME", str(tmp_path))

    def write(day: date) -> str:
        (file := tmp_path / "terms.json").write_text(garant(f"terms template --effective-on {day}"))
        return str(file)

    with (
        support_database("sqlite", tmp_path) as engine,
        serve_api(build_api(engine, SupportSettings(), TOKEN, wall_clock, list, list), "support"),
        serve_terms(tmp_path, journal_of(GOLD), PeerClient(SUPPORT.url, lambda: TOKEN, "")) as published,
    ):
        yield SimpleNamespace(
            engine=engine, write=write, answers=lambda: [one.built_in_applied for one in published]
        )


def is_kept() -> bool:
    return SUPPORT.call(GET_SETUP).keeps_built_in_terms


@pytest.mark.parametrize("options", ["", "--dry-run", "--if-changed"])
def test_a_script_is_told_what_to_add_if_a_subscription_starts_earlier(vendor, options):
    assert "Add `--built-in-applied yes`" in refusal(f"terms publish {options}", vendor.write(LATER))
    assert (vendor.answers(), is_kept()) == ([], False)


def test_the_api_needs_the_answer_too(vendor):
    with pytest.raises(RequestRefused) as refused:
        STATUS.post("/terms", json.loads(garant(f"terms template --effective-on {LATER}")))
    assert f"({GOLD.subscription})" in refused.value.fields["built_in_applied"]


@pytest.mark.parametrize(("answer", "applied"), [("yes", True), ("no", False)])
def test_only_a_published_yes_chooses_the_built_in_terms(vendor, answer, applied):
    garant(f"terms publish --built-in-applied {answer} --dry-run", vendor.write(LATER))
    assert not is_kept()
    garant(f"terms publish --built-in-applied {answer}", vendor.write(LATER))
    assert (vendor.answers(), is_kept()) == ([applied], applied)


def test_a_terminal_asks_once(vendor, monkeypatch):
    monkeypatch.setattr("cli.commands.terms.is_interactive", lambda: True)
    assert "Did you promise" in garant("terms publish", vendor.write(LATER), typed="\nyes\nyes\n")
    assert "Did you promise" not in garant("terms publish", vendor.write(date(2099, 1, 1)))
    assert (vendor.answers(), is_kept()) == ([True, True], True)


def test_unasked_first_terms_promise_nothing_to_older_customers_who_are_imported_later(vendor):
    assert "No. Their promises are not shown" in run("terms publish", vendor.write(OLDEST)).stderr
    assert garant("terms publish --if-changed", vendor.write(OLDEST)).startswith("unchanged")
    assert (vendor.answers(), is_kept()) == ([False], False)


def test_a_repeated_request_without_the_answer_publishes_once(vendor):
    body = json.loads(garant(f"terms template --effective-on {OLDEST}"))
    for _ in range(2):
        STATUS.call(PUBLISH_TERMS, body=body, key="same")
    assert vendor.answers() == [False]


@pytest.mark.parametrize(("options", "applied"), [("", True), ("--built-in-applied no", False)])
def test_after_keeping_them_first_terms_need_no_answer_and_may_begin_in_the_past(vendor, options, applied):
    assert garant("terms keep") == garant("terms keep")
    shown = run(f"terms publish {options}", vendor.write(LATER)).stderr
    assert (vendor.answers(), "Yes, so their credits are paid" in shown) == ([applied], applied)


def test_terms_that_never_applied_cannot_be_kept(vendor):
    store_terms(vendor.engine, BUILT_IN, built_in_applied=False)
    assert "never applied" in refusal("terms keep")
    assert not is_kept()
