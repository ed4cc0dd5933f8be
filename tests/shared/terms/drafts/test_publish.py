"""Terms are shown before they are published, and the API passes over none of their keys."""

from __future__ import annotations

import json
from datetime import date
from pathlib import Path

import pytest
from fastapi import FastAPI, Response
from msgspec.structs import replace

from cli.commands.terms import read_terms
from cli.publish import Unpublishable, publish_lines, read_events
from cli.publish_terms import check_against_installation
from garant.client import STATUS, RequestRefused
from garant.events import TermsPublishedV3, terms_event
from garant.events.codec import decode_event, encode
from garant.terms import BUILT_IN, CreditTerms
from services.billing.api import build_api as build_billing_api
from services.support.api import build_api as build_support_api
from services.support.settings import SupportSettings
from shared.database import wall_clock
from shared.terms.drafts.preview import request_body
from tests.cli.kit.commands import TOKEN, garant, refusal, run, serve_api
from tests.services.billing.kit.basics import RULES, billing_database
from tests.services.support.kit.basics import support_database
from tests.shared.kit.status_api import published

__all__ = ["published"]


@pytest.fixture
def write(tmp_path):
    def write(options, old="", new="", count=-1):
        (tmp_path / "terms.yaml").write_text(
            garant(f"terms template --yaml {options}").replace(old, new, count)
        )
        return str(tmp_path / "terms.yaml")

    return write


def changes(text):
    return [line.split()[1:] for line in text.splitlines() if line.startswith("*")]


def test_first_terms_begin_in_the_past_and_a_dry_run_shows_what_is_published(published, write):
    file = write("--effective-on 2025-01-01 --holidays CH --years 2025", "99.5", "99,9 %")
    shown = garant("terms publish --dry-run --built-in-applied yes", file)
    assert changes(shown)[:2] == [
        ["uptime.target_percent", "99.5", "99.9"],
        ["support.holidays.2025-01-01", "no", "holiday", "closed"],
    ]
    assert "Changes (*): 5." in shown
    assert "credits may change" in shown
    assert "Nobody is emailed" in shown
    assert published == []

    result = run("terms publish --built-in-applied yes", file)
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


@pytest.mark.slow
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
                f"subscription start S-{number} --account {account} --price 100 --target app "
                "--allow-unknown-targets --starts-on",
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


def test_terms_with_plans_are_published_fetched_and_published_again(published, write, tmp_path):
    file = write("plans --zone Pacific/Auckland --effective-on 2025-01-01")
    shown = run("terms publish --built-in-applied yes", file).stderr
    assert ["outage", "promised", "no", "promise"] in changes(shown)
    assert ["plans.enterprise.support.always_open", "none", "down,", "serious"] in changes(shown)
    assert "fix the time zone for good: Pacific/Auckland" in shown
    assert "warning" not in shown
    assert type(published[0]) is TermsPublishedV3
    assert garant("terms show 2025-01-01") == garant("terms template plans --yaml --effective-on 2025-01-01")
    fetched = json.loads(garant("terms show 2025-01-01 --json")) | {"built_in_applied": True}
    assert fetched == json.loads(json.dumps(request_body(published[0])))
    assert "zone: Pacific/Auckland" in garant("terms show 2023-02-02")
    assert "`garant terms list`" in refusal("terms show other")

    file = tmp_path / "next.yaml"
    file.write_text(garant("terms show --effective-on 2099-01-01").replace("down: 30m", "down: 15 min", 1))
    assert changes(run("terms publish", str(file)).stderr) == [
        ["plans.enterprise.support.first_response.cloud.down", "30m", "15m"]
    ]
    assert [one.major for one in published] == [False, True]
    assert garant("terms list").count("accepted") == 3
    other_zone = write("plans --zone UTC --effective-on 2098-01-01")
    assert f"{other_zone}:5: terms.zone: the time zone is Pacific/Auckland" in refusal(
        "terms publish", other_zone
    )


def test_many_holidays_are_folded_and_a_plan_without_any_is_named(published, write):
    file = write(
        "plans --effective-on 2030-01-01 --holidays France --years 2030", "holidays: base", "holidays: []"
    )
    shown = garant("terms publish --dry-run", file)
    assert "closed on 11 dates from 2030-01-01 to 2030-12-25" in shown
    assert "No holidays are listed for 2030 in plan 'enterprise'" in shown


def test_traps_are_warned_of_and_do_not_stop_publishing(published, write):
    file = write("tiers --effective-on 2099-01-01", "null  ", "{longer_than_hours: 24, credit: exact}", 1)
    body = request_body(read_terms(Path(file)))
    warnings = STATUS.post("/terms/warnings", body)
    assert [(one["code"], one["path"]) for one in warnings] == [
        ("longer_outage_pays_less", ["terms", "outage"]),
        ("built_in_terms_apply_before", ["effective_on"]),
    ]
    shown = garant("terms publish --dry-run --built-in-applied yes", file)
    assert f"warning: {file}:2: effective_on: {warnings[1]['message']}" in shown
    assert "24 h 0 min earns 750.00, and one that lasts a minute more only 100.07" in shown
    assert STATUS.post("/terms", body)["warnings"] == warnings
    assert len(published) == 1


def test_a_line_of_the_older_type_loses_no_field_and_no_zone(published, write, capsys):
    def line(terms):
        fields = {"type": "TermsPublished", "version": "2", "effective_on": "2027-01-01", "major": False}
        return encode(fields | {"terms": terms})

    forfeited, tokyo = (
        replace(BUILT_IN, credits=CreditTerms(at_end="forfeited")),
        replace(BUILT_IN, zone="Japan"),
    )
    for terms in (forfeited, tokyo):
        assert decode_event(encode(read_events([line(terms)])[0])).terms == terms
    said = capsys.readouterr().err
    assert said.count("need the type TermsPublishedV2") == 2
    assert "warning: line 1: terms.credits.at_end: " in said
    with pytest.raises(Unpublishable, match=r"line 2: terms\.zone: an earlier line has Japan"):
        read_events([line(tokyo), line(BUILT_IN)])
    garant("terms publish", write(""))
    with pytest.raises(Unpublishable, match="the time zone is Europe/Zurich and cannot be changed to Japan"):
        publish_lines([line(tokyo)])


@pytest.mark.parametrize("status", [404, 503])
def test_terms_without_plans_that_cannot_be_checked_are_warned_of_once(status, clean_environment, capsys):
    other = FastAPI()
    other.post("/terms/check-subscriptions")(lambda: Response(status_code=status))
    with serve_api(other, "status"):
        check_against_installation([terms_event(name, date(2027, 1, 1), False, BUILT_IN) for name in "ab"])
    (warning,) = capsys.readouterr().err.splitlines()
    assert "could not be checked whether terms a, b change the time zone or drop a plan in use" in warning


def test_the_same_promise_in_another_spelling_is_no_change(published, write, tmp_path):
    body = json.loads(garant("terms template plans --effective-on 2025-01-01").replace('"30m"', '"120m"'))
    STATUS.post("/terms", body)
    file = tmp_path / "next.yaml"
    shown = garant("terms show --effective-on 2099-01-01")
    assert "120m" in shown
    assert "[down, serious]" in shown
    file.write_text(shown.replace("[down, serious]", "[serious, down]"))
    assert "Changes (*): none" in garant("terms publish --dry-run", str(file))


def test_a_plan_with_a_part_of_a_section_is_told_that_it_needs_the_whole(write):
    file = write("tiers")
    with Path(file).open("a") as end:
        end.write("  plans: {gold: {uptime: {target_percent: 99.99}}}")
    assert "credit: is missing; a plan's section replaces" in refusal("terms publish", file)


def test_first_terms_can_say_that_the_built_in_ones_never_applied(published, write):
    file = write("tiers --effective-on 2099-01-01")
    assert "add `--built-in-applied no`" in garant("terms publish --dry-run --built-in-applied yes", file)
    shown = run("terms publish --built-in-applied no", file).stderr
    assert "nothing is promised before 2099-01-01" in shown
    assert "99.5" not in shown
    assert [one.built_in_applied for one in published] == [False]
    garant("terms publish", write("--effective-on 2099-02-01"))  # later terms do not change the answer
    before = STATUS.get("/terms")[-1]
    assert (before["version"], before["state"]) == ("none", "in force")
    assert set(before["terms"].values()) == {"Europe/Zurich", None}
    assert "quota: null" in garant("terms show")


def test_a_terminal_asks_whether_the_outages_of_targets_add_up(published, write, monkeypatch):
    monkeypatch.setattr("cli.commands.terms.is_interactive", lambda: True)
    assert "write `targets: worst`" in str(run("terms publish", write(""), typed="no\n").exception)
    garant("terms publish", write("--effective-on 2099-01-01"), typed="yes\n")
    assert "add up in your contract" not in garant("terms publish", write("--effective-on 2099-02-01"))


def test_an_answer_about_the_built_in_terms_is_never_passed_over(published, write):
    def answering(answer):
        return write("--effective-on 2099-02-01", "major:", f"built_in_applied: {answer}\nmajor:")

    assert "built_in_applied" in refusal("terms publish", answering("perhaps"))
    same_name = write("--effective-on 2023-02-02")
    assert "name of the built-in terms" in refusal("terms publish --built-in-applied no", same_name)
    garant("terms publish --built-in-applied yes", write("--effective-on 2099-01-01"))
    assert "only the first terms (2099-01-01)" in refusal("terms publish", answering("no"))
    assert [b"built_in" in encode(one) for one in published] == [False]


def test_first_terms_that_only_drop_the_quota_are_warned_of_the_built_in_one(published):
    draft = terms_event("1", date(2099, 1, 1), False, replace(BUILT_IN, quota=None))
    warnings = STATUS.post("/terms/warnings", request_body(draft))
    assert "built_in_terms_apply_before" in [one["code"] for one in warnings]
