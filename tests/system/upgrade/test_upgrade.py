"""What a release has stored opens whole with today's code, and the installation goes on.

The fixtures get older every day: Kafka deletes their probe results, months close, terms fall due. So these
tests state only what is true at any later time.
"""

from __future__ import annotations

from decimal import Decimal
from pathlib import Path

import pytest

from garant.client import BILLING, STATUS, SUPPORT
from garant.terms import BUILT_IN
from shared.calendar import local_date, month_of, next_month
from shared.database import wall_clock
from shared.kafka.topic_admin import change_topic_settings, describe_topic_settings
from shared.settings import KafkaSettings
from shared.topics import PROBE_RESULTS
from tests.kit.garant_up import GARANT, Garant, garant_in, new_environment, running
from tests.kit.waiting import eventually
from tests.system.upgrade.answers import Answers, find_losses, read_answers
from tests.system.upgrade.installation import digest_replay, in_environment
from tests.system.upgrade.releases import (
    BREAKS,
    RELEASES,
    database_settings,
    empty_databases,
    load_dump,
    recorded_answers,
    recorded_surface,
    unpack,
)
from tests.system.upgrade.story import WAIVED_RISE
from tests.system.upgrade.surface import api_routes, find_breaks, gather

pytestmark = [
    pytest.mark.usefixtures("clean_environment"),
    pytest.mark.parametrize("release", RELEASES),
    pytest.mark.default_partitions,
]

_SETTINGS = {
    "GARANT_DEMO_HISTORY": "on",  # for the seller of the story's invoices
    "GARANT_BILLING_CLOCK_JUMP_HOURS": "0",  # the release has left its database days or years ago
    "GARANT_BILLING_ISSUE_INVOICES": "false",  # so that the test sees first what the release has left
}
_ISSUING = {"GARANT_BILLING_ISSUE_INVOICES": "true", "GARANT_BILLING_ISSUE_EVERY_S": "0.5"}


@pytest.mark.scenario
def test_garant_up_goes_on_from_the_folder_of_a_release(release: str, tmp_path: Path) -> None:
    before = answers_as_of_today(release, "home")
    environment = new_environment(unpack(release, "home", tmp_path), partitions={}) | _SETTINGS
    with in_environment(environment):
        with running(environment) as garant:
            assert list(find_losses(before, read_answers(before))) == []
            check_routes_are_served()
            check_that_it_goes_on(garant, before)
            left = read_answers(one for one in before if one.endswith(("/ledger", "/credit-notes")))
        with running(environment | _ISSUING) as garant:  # and from what this version has made of it
            assert list(find_losses(left, read_answers(left))) == []
            garant("verify")  # the release's history, and all that followed
            if release == "0.1.0":
                check_the_rise_stays_waived(garant)


@pytest.mark.needs("postgresql")
@pytest.mark.scenario
def test_the_backup_of_a_release_is_restored_and_goes_on(
    release: str, tmp_path: Path, topics: KafkaSettings
) -> None:
    before, archive = answers_as_of_today(release, "backup"), str(unpack(release, "archive", tmp_path))
    # The fixture ages. Kafka would delete its last probe results before they are read.
    results = topics.topic(PROBE_RESULTS)
    own = describe_topic_settings(topics, [results], only_own=True)[results]
    change_topic_settings(topics, {results: own | {"retention.ms": "-1"}})
    with empty_databases(tmp_path) as urls:
        environment = new_environment(tmp_path / "home", partitions={}) | _SETTINGS | database_settings(urls)
        garant = garant_in(environment)
        assert "read again and compared" in garant("archive", "restore", archive)
        for service, url in urls.items():
            load_dump(release, service, url)
        last = max(one["number"] for one in (*before["billing /invoices"], *before["billing /credit-notes"]))
        garant("archive", "align", "billing", "--last-invoice", last)
        garant("archive", "align", "support")
        with in_environment(environment), running(environment):
            # Credits that only Kafka has are held until the status service has replayed the journal.
            credits = [one for one in before if one.endswith("/credits")]
            held = repr({one: before[one] for one in credits}).count("'unconfirmed'")
            eventually(lambda: repr(read_answers(credits)).count("'unconfirmed'") <= held)
            assert list(find_losses(before, read_answers(before))) == []
            check_that_it_goes_on(garant, before)
            if release == "0.1.0":
                check_the_rise_stays_waived(garant)
            garant("verify")
            garant("archive", "write", archive)
    assert "Complete and undamaged" in garant("archive", "verify", "--records", archive)


@pytest.mark.slow
def test_the_archive_of_a_release_replays_to_the_same_bytes(release: str, tmp_path: Path) -> None:
    archive = unpack(release, "archive", tmp_path)
    assert "Complete and undamaged" in garant_in({})("archive", "verify", "--records", str(archive))
    assert digest_replay(GARANT, archive) == recorded_answers(release)["replay"]


def answers_as_of_today(release: str, installation: str) -> Answers:
    """The recorded answers, in which a credit has expired if nobody has claimed it by its deadline."""
    answers, today = recorded_answers(release)[installation], str(local_date(wall_clock(), BUILT_IN.zone))
    for credit in (one for question in answers if question.endswith("/credits") for one in answers[question]):
        if credit.get("status") == "claimable" and credit["claim_until"] < today:
            credit["status"] = "expired"
    return answers


def check_that_it_goes_on(garant: Garant, before: Answers) -> None:
    """Old and new credits are deducted once each, and numbers continue."""
    (old,) = before["billing /subscriptions/demo-app/credits"]
    garant("demo", "break")
    garant("demo", "mend")
    eventually(lambda: len(BILLING.get("/subscriptions/demo-app/credits")) == 2)
    (held,) = (one for one in before["billing /held"] if one["account"] == "spedition-walser")
    garant("credit", "release", held["credit"], "--key", "r-2", "--reason", "Agreed", "--by", "rita")
    assert held["credit"] in garant("invoice", "next", "spedition-walser")

    coming = next_month(month_of(local_date(wall_clock(), BUILT_IN.zone)))
    garant("invoice", "issue", "--through", str(coming), "--subscription", "demo-app")
    invoices = BILLING.get_all("/invoices", subscription="demo-app")
    deducted = [(line["credit"], Decimal(line["amount"])) for one in invoices for line in one["lines"]]
    credits = BILLING.get("/subscriptions/demo-app/credits")
    assert sorted(one for one in deducted if one[0]) == sorted(
        (one["credit"], -Decimal(one["granted"])) for one in credits
    )
    assert (old["credit"], -Decimal(old["open"])) in deducted
    documents = [*before["billing /invoices"], *before["billing /credit-notes"]]
    assert min(one["number"] for one in invoices) > max(one["number"] for one in documents)
    assert BILLING.request("GET", f"/invoices/{documents[0]['number']}/pdf").body.startswith(b"%PDF")

    garant("demo", "write", "The import fails", "--text", "It stops at line 7.")
    new, *_ = SUPPORT.get("/tickets", account="demo")
    assert new["subject"] == "The import fails"
    assert f"support /tickets/{new['ticket']}" not in before
    (incident,) = STATUS.get("/incidents", open=True)
    garant("incident", "resolve", incident["incident"], "--text", "Exports are quick again.")
    assert STATUS.get("/incidents", open=True) == []


def check_the_rise_stays_waived(garant: Garant) -> None:
    """0.1.0 did not charge a rise where no next invoice came. Its customer gets no bill for it now."""
    garant("invoice", "issue", "--subscription", WAIVED_RISE)
    assert [one["total"] for one in BILLING.get_all("/invoices", subscription=WAIVED_RISE)] == ["1297.20"]
    assert BILLING.get(f"/subscriptions/{WAIVED_RISE}/next-invoice") is None


def check_routes_are_served() -> None:
    """test_surface.py builds the applications itself, and would miss routes that a service leaves out."""
    for client in (BILLING, SUPPORT, STATUS):
        served = gather(api_routes(client.name, client.get("/openapi.json")))
        prefix = f"route {client.name} "
        released = {name: one for name, one in recorded_surface().items() if name.startswith(prefix)}
        assert released
        assert set(find_breaks(released, served)) <= BREAKS.keys()
