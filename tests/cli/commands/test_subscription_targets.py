"""How commands check, choose and remove the targets of subscriptions."""

import pytest
from sqlalchemy import insert

from garant.client import BILLING, STATUS, ServiceAway, ServiceClient
from garant.client.status.targets import GET_TARGET
from garant.events import SubscriptionChanged
from garant.events.codec import encode
from services.billing.api import build_api
from services.billing.tables import stripe_products
from shared.database import write_transaction
from shared.targets.removal import fetch_uses, remove_target
from tests.cli.kit.commands import TOKEN, garant, refusal, run, serve_api
from tests.kit.databases import SetClock
from tests.kit.target_list import listed, serve_targets
from tests.services.billing.kit.basics import RULES, billing_database, started

START = "subscription start S-1 --account A-1 --price 100 --currency CHF --starts-on 2025-04-01"


@pytest.fixture(autouse=True)
def engine(tmp_path):
    clock = SetClock("2026-01-15T12:00:00.000Z")
    with (
        billing_database("sqlite", tmp_path) as engine,
        serve_api(build_api(engine, RULES, TOKEN, clock, list, list), "billing"),
    ):
        yield engine


@pytest.fixture(autouse=True)
def targets():
    targets = [listed("shop", is_public=True), listed("api"), listed("db"), listed("old", source=None)]
    with serve_targets(targets):
        yield targets


@pytest.fixture
def terminal(monkeypatch):
    for module in ("target_safeguards", "subscription"):
        monkeypatch.setattr(f"cli.commands.{module}.is_interactive", lambda: True)


def targets_on(*days, subscription="S-1"):
    return [BILLING.get(f"/subscriptions/{subscription}", on=day)["targets"] for day in days]


def test_an_unknown_or_removed_target_is_refused_unless_a_pipeline_allows_it():
    assert "Did you mean shop?" in refusal(f"{START} --target shpo")
    garant(f"{START} --target own --target", "the API")
    change = "subscription change S-1 2026-02-01 --target old"
    assert "--allow-unknown-targets" in refusal(change)
    garant(f"{change} --allow-unknown-targets")
    assert targets_on("2025-04-01", "2026-02-01") == [["own", "api"], ["old"]]


def test_a_published_subscription_needs_a_known_target(tmp_path):
    file = tmp_path / "events.jsonl"
    file.write_bytes(encode(SubscriptionChanged("A-1", "S-1", started().starts_on, targets=("SHOP",))))
    assert "No monitored target has the id 'SHOP'" in refusal("publish", str(file))


@pytest.mark.parametrize(
    ("option", "chosen"), [("", ["shop"]), ("--deployment on-premises", []), ("--allow-unknown-targets", [])]
)
def test_a_cloud_subscription_gets_the_only_public_target(option, chosen):
    garant(f"{START} {option}")
    assert targets_on(None) == [chosen]


@pytest.mark.usefixtures("terminal")
def test_a_person_chooses_among_several_public_targets(targets):
    targets.append(listed("blog", is_public=True))
    garant(START, typed="blog\n")
    assert targets_on(None) == [["blog"]]


def test_the_date_of_first_targets_is_asked_for_and_has_no_default(request):
    garant(f"{START} --allow-unknown-targets")
    change = "subscription change S-1 2026-01-14 --target shop"
    assert "Add --targets-from" in run(change).stderr
    request.getfixturevalue("terminal")
    garant(change, typed="\n2026-01-01\n")
    assert targets_on("2025-12-31", "2026-01-01") == [[], ["shop"]]


def test_a_removed_target_leaves_its_subscriptions_from_today_and_in_later_changes(targets):
    garant(f"{START} --target shop --target api")
    garant("subscription change S-1 2026-02-01 --price 200")
    garant("subscription change S-1 2026-03-01 --target shop --target db")
    garant(f"{START.replace('S-1', 'S-2')} --starts-on 2026-06-01 --target shop --target db")
    removed = run("target remove shop")
    assert (removed.stdout, "S-2" in removed.stderr, targets[0]["source"]) == ("removed: shop\n", True, None)
    assert targets_on("2026-01-14", "2026-01-15", "2026-03-01") == [["shop", "api"], ["api"], ["db"]]
    assert targets_on("2026-06-01", subscription="S-2") == [["db"]]
    # The change of price has not been given targets, which would cut this change short.
    garant("subscription change S-1 2026-01-20 --target own")
    assert targets_on("2026-02-01") == [["own"]]


@pytest.mark.parametrize("seen", [{"state": "down"}, {"days": [{"day": "2026-01-15", "down_ms": 60_000}]}])
def test_a_target_that_was_down_today_is_covered_until_midnight(targets, seen):
    garant(f"{START} --target shop --target api")
    garant(f"{START.replace('S-1', 'S-2')} --target shop")
    garant("subscription cancel S-2 2026-01-16")
    targets[0] |= seen
    for _ in range(2):
        assert "still counts" in run("target remove shop --replace-with db").stderr
    days = "2026-01-14", "2026-01-15", "2026-01-16"
    assert targets_on(*days) == [["shop", "api"], ["shop", "db", "api"], ["db", "api"]]
    assert targets_on(days[1], subscription="S-2") == [["shop", "db"]]


@pytest.mark.parametrize(("answer", "left"), [("--replace-with db", ["db"]), ("--no-replacement", [])])
def test_a_last_target_needs_an_answer_even_if_it_is_the_last_only_later(targets, answer, left):
    garant(f"{START} --target shop --target api")
    garant("subscription change S-1 2026-03-01 --target shop")
    for wrong in ("--yes", "--replace-with shop", "--replace-with old", "--replace-with db --no-replacement"):
        assert run(f"target remove shop {wrong}").exit_code != 0
    assert (targets[0]["source"], targets_on(None)) == ("console", [["shop", "api"]])
    garant(f"target remove shop {answer}")
    assert targets_on(None, "2026-03-01") == [[*left, "api"], left]


@pytest.mark.usefixtures("terminal")
def test_somebody_at_a_terminal_is_asked_before_anything_changes():
    garant(START)
    assert run("target remove shop", typed="none\nn\n").exit_code == 1
    assert targets_on(None) == [["shop"]]
    garant("target remove shop", typed="none\ny\n")
    assert targets_on(None) == [[]]


def test_a_target_of_the_agents_file_stays_in_its_subscriptions(targets):
    garant(START)
    targets[0]["source"] = "file"
    assert "configuration file" in refusal("target remove shop --no-replacement")
    assert targets_on(None) == [["shop"]]


def test_an_interrupted_removal_is_finished_by_a_repeat(targets):
    class FailingLater(ServiceClient):
        def call(self, *arguments, body):
            if str(body["effective_on"]) > "2026-01-15":
                raise ServiceAway("billing is away")
            return super().call(*arguments, body=body)

    garant(START)
    garant("subscription change S-1 2026-03-01 --target shop --target api")
    with pytest.raises(ServiceAway):
        remove_target(
            FailingLater(*BILLING), STATUS, fetch_uses(BILLING, STATUS.call(GET_TARGET, "shop")), "db"
        )
    assert targets[0]["source"] == "console"
    garant("target remove shop --replace-with db")
    assert targets_on(None, "2026-03-01") == [["db"], ["db", "api"]]
    assert len(BILLING.get("/subscription-events", account="A-1")) == 4


def test_a_stripe_product_loses_the_target_too(engine):
    with write_transaction(engine) as connection:
        connection.execute(insert(stripe_products).values(product="prod_1", name="Shop"))
    BILLING.put("/stripe/products/prod_1", {"has_sla": True, "targets": ["shop"], "without_usage": True})
    assert "--replace-with" in run("target remove shop").stderr
    garant("target remove shop --replace-with api")
    sla = BILLING.get("/stripe/products")[0]["sla"]
    assert (sla["targets"], sla["without_usage"]) == (["api"], True)
