"""A warning about the quota waits for corrections, and is taken back if it turns out to be untrue."""

from __future__ import annotations

import pytest
from sqlalchemy import update

from garant import events
from garant.time import MINUTE, format_instant
from services.support.tables import outgoing_emails
from tests.services.support.kit.notifications import ANNA, BEAT, YEAR, Support, at

CORRECTION = "Rectification de vos heures de support (S-1)"
USED_UP = "Vos heures de support sont épuisées (S-1)"


def reached(percent):
    return f"Vous avez utilisé {percent} % de vos heures de support (S-1)"


class Quota(Support):
    """A quota of 100 minutes, whose events come as the SLA service emits them."""

    def __init__(self, engine):
        super().__init__(engine, ANNA)
        self.crossed, self.seen = set(), set()

    def use(self, minutes, quota=100):
        entry, ids = self.offset + 1, ("A-1", "S-1", YEAR)
        crossed = {percent for percent in (75, 90, 100) if minutes * 100 >= percent * quota}
        emitted = [events.QuotaUsed(*ids, "T-1", minutes, quota, at(entry))]
        for percent in sorted(crossed ^ self.crossed):
            kind = events.QuotaWarned if percent in crossed else events.QuotaRestored
            emitted.append(kind(*ids, percent, minutes, quota, at(entry, percent)))
        self.crossed = crossed
        self.consume(*emitted, recorded_at=self.clock.now)

    def consume(self, *published, recorded_at=None):
        super().consume(*published, **({"recorded_at": format_instant(recorded_at)} if recorded_at else {}))

    def wait(self, minutes, state="accepted"):
        """Returns the emails that were written meanwhile, which get the `state`."""
        for _ in range(minutes):
            self.write(MINUTE)
        with self.engine.begin() as connection:
            connection.execute(update(outgoing_emails).filter_by(state="waiting").values(state=state))
        new = {id: email for id, email in self.emails().items() if id not in self.seen}
        self.seen |= new.keys()
        return list(new.values())


@pytest.mark.parametrize(
    ("story", "subjects"),
    [
        pytest.param([(300, 14), (30, 30)], [], id="a mistake that is corrected in time"),
        pytest.param([(80, 5), (95, 5), (100, 30)], [USED_UP], id="several entries"),
        pytest.param([(80, 10), (380, 10), (85, 30)], [reached(75)], id="a true entry, then a mistake"),
        pytest.param([(80, 15), (380, 5), (85, 30)], [reached(75)], id="a mistake after a warning"),
        pytest.param([(80, 15), (8, 5), (80, 30)], [reached(75)], id="a wrong correction"),
        pytest.param([(300, 15), (30, 14)], [USED_UP], id="the correction waits too"),
        pytest.param([(300, 15), (30, 15), (80, 15)], [USED_UP, CORRECTION, reached(75)], id="taken back"),
        pytest.param([(80, 15), (8, 15), (80, 15)], [reached(75), CORRECTION, reached(75)], id="again"),
        pytest.param([(300, 15), (30, 15), (8, 15)], [USED_UP, CORRECTION], id="taken back once"),
        pytest.param(
            [(300, 15), (96, 15), (96, 5)], [USED_UP, CORRECTION, reached(90)], id="a lower one holds"
        ),
    ],
)
def test_the_customer_hears_only_what_stays_true(engine, story, subjects):
    quota, emails = Quota(engine), []
    for used, minutes in story:
        quota.use(used)
        emails += quota.wait(minutes)
    assert [email.subject for email in emails] == subjects


def test_only_the_contacts_who_were_warned_get_the_two_sentences(engine):
    quota = Quota(engine)
    quota.use(300)
    quota.wait(15)
    quota.add(BEAT)
    quota.use(30)
    (email,) = quota.wait(15)
    assert email.recipients == ("anna@demo.example",)
    assert " ".join(email.text.split()) == (
        "Bonjour Anna Rochat, Nous avons corrigé le temps saisi pour votre abonnement S-1 : notre dernier "
        "avertissement n’est donc plus valable. Vous avez utilisé 30 min sur un total de 1 h 40 min pour "
        "l’année d’abonnement en cours. Meilleures salutations Acme SA"
    )


def test_a_warning_that_the_relay_never_took_is_cancelled_instead(engine):
    quota = Quota(engine)
    quota.use(300)
    assert len(quota.wait(15, state="waiting")) == 1
    quota.use(30)
    quota.wait(15)
    assert quota.emails() == {}


def test_a_true_lower_warning_replaces_one_that_the_relay_never_took(engine):
    quota = Quota(engine)
    quota.use(300)
    quota.wait(15, state="waiting")
    quota.use(80)
    assert [email.subject for email in quota.wait(20)] == [reached(75)]


def test_a_larger_quota_is_no_correction_and_is_warned_of_anew(engine):
    quota = Quota(engine)
    quota.use(80)
    quota.wait(15)
    quota.use(80, quota=200)
    assert quota.wait(15) == []
    quota.use(160, quota=200)
    assert [email.subject for email in quota.wait(15)] == [reached(75)]
