"""What the receiver tells an agent, and takes from it."""

from __future__ import annotations

import pytest
from msgspec.structs import replace
from starlette.exceptions import HTTPException

from garant.events import CheckOutcome, ReferenceHost, ReferenceHostsConfigured
from garant.events.codec import encode
from garant.time import MINUTE, Instant
from services.probe.configuration.agents_file import Configuration
from services.probe.configuration.configured_targets import merge_targets
from services.probe.receiver.assignments import Assignments, declare_target
from services.probe.receiver.routes import BURST, RateLimit
from services.probe.results.declarations import Declarations
from shared.locations.protocol import SentSlot
from shared.topics import key_of
from tests.services.probe.kit.receiver import location, target, token_of


def assignments(*records):
    """A text is the key of a removal."""
    known = Assignments()
    for offset, one in enumerate(records):
        known.apply(offset, 0, *((one.encode(), b"") if isinstance(one, str) else (key_of(one), encode(one))))
    return known


def test_an_agent_gets_the_reference_hosts_except_the_targets_of_any_location():
    first, second = ReferenceHost("a.test", 53), ReferenceHost("b.test", 53)
    known = assignments(target("shop", "paris"), ReferenceHostsConfigured((first, second), "anna"))

    def check_in():
        return known.answer_check_in("paris", 1, 0).references

    assert check_in() == (first, second)
    known.apply(2, 0, b"api", encode(replace(target("api", "rome"), host="A.test")))
    assert check_in() == (second,)
    known.apply(3, 0, b"api", b"")
    assert check_in() == (first, second)


def test_an_agent_gets_its_targets_again_only_when_they_have_changed():
    records = [location("paris"), target("shop", "paris"), target("api", "paris")]
    first = assignments(*records).answer_check_in("paris", None, 0)
    assert ([one.target for one in first.targets], first.trials) == (["shop", "api"], ())
    assert (
        assignments(*records, target("x", "rome")).answer_check_in("paris", first.version, 0).targets is None
    )
    for change in ("shop", target("shop", "rome")):
        answer = assignments(*records, change).answer_check_in("paris", first.version, 0)
        assert ([one.target for one in answer.targets], answer.trials) == (["api"], ())


def test_a_trial_and_a_changed_target_are_probed_at_once_unless_they_are_old():
    known = assignments(location("paris"), target("trial/1f", "paris", trial=True), target("shop", "paris"))
    assert [one.target for one in known.answer_check_in("paris", 0, 0).trials] == ["trial/1f", "trial/shop"]
    assert known.answer_check_in("paris", 0, 3 * MINUTE).trials == ()


@pytest.mark.parametrize(
    ("name", "check", "slot", "is_kept"),
    [
        ("shop", "tcp:443", 20_000, True),
        ("shop", "tcp:443", 20_001, False),
        ("shop", "icmp", 20_000, False),
        ("other", "tcp:443", 20_000, False),
        ("trial/shop", "tcp:443", 20_001, True),
        ("trial/other", "tcp:443", 20_001, False),
    ],
)
def test_only_results_that_were_asked_for_are_kept(name, check, slot, is_kept):
    known = assignments(location("paris"), target("shop", "paris", interval_s=10), target("other", "rome"))
    sent = SentSlot(Instant(slot), (CheckOutcome(name, check, "down", None, "timeout"),))
    assert bool(known.keep_own("paris", sent, slot)) is is_kept


def test_an_agent_cannot_report_on_the_time_before_it_had_a_target():
    known = assignments(location("paris"), target("shop", "rome"))
    for offset, at in enumerate((10 * MINUTE, 30 * MINUTE), 2):  # the second only changes the target
        known.apply(offset, at, b"shop", encode(target("shop", "rome", "paris")))
    results = (CheckOutcome("shop", "tcp:443", "down", None, None),)
    kept = [known.keep_own("paris", SentSlot(Instant(n * MINUTE), results), 40 * MINUTE) for n in (8, 10)]
    assert kept == [(), results]


def test_a_token_opens_its_own_location_until_that_is_removed():
    records = [location("paris"), location("rome_2")]
    assert assignments(*records).find_by_token(token_of("rome_2")) == records[1]
    assert assignments(*records).find_by_token(token_of("paris") + "0") is None
    assert assignments(*records).find_by_token("") is None
    assert assignments(*records, "location/paris").find_by_token(token_of("paris")) is None


def test_the_receiver_declares_the_targets_of_its_locations_as_an_agent_would():
    shop = target("shop", "paris", "local")
    known = assignments(target("early", "paris"), location("paris"), shop, target("other", "local"))
    assert list(known.undeclared) == ["early", "shop"]
    of_agent = Declarations().update(merge_targets(Configuration(locations=("local",)), [shop]), "local", 5)
    assert of_agent == [declare_target(shop, 5)]


def test_a_location_that_calls_too_often_is_slowed_down_and_others_are_not():
    now = [0.0]
    limit = RateLimit(lambda: now[0])
    for _ in range(BURST - 1):
        limit.check("paris")
    with pytest.raises(HTTPException, match=r"429.*20 times a second"):
        [limit.check("paris") for _ in range(2)]
    limit.check("rome")
    now[0] += 0.1
    limit.check("paris")


def test_what_an_agent_measured_before_a_removal_still_counts_after_it():
    known = assignments(location("paris"), location("rome"))
    known.apply(2, 10 * MINUTE, b"shop", encode(target("shop", "paris")))
    known.apply(3, 30 * MINUTE, b"shop", b"")
    results = (CheckOutcome("shop", "tcp:443", "down", None, None),)
    slots = [SentSlot(Instant(minute * MINUTE), results) for minute in (8, 10, 29, 31)]
    assert [known.keep_own("paris", sent, 40 * MINUTE) for sent in slots] == [(), results, results, ()]
    assert not any(known.keep_own("rome", sent, 40 * MINUTE) for sent in slots)
