"""Terms are read as people write them, and nothing in them is passed over."""

from __future__ import annotations

import json
from datetime import date, timedelta
from decimal import Decimal

import msgspec
import pytest
import yaml

from garant.events.codec import decode_event, encode
from garant.terms import BUILT_IN, Exact, HolidayHours, Tier, Tiers
from shared.user_input.errors import UnreadableValue
from shared.user_input.holiday_lines import read_holiday
from shared.user_input.terms_values import read_allowance, read_business_hours, read_whole_percents
from shared.user_input.yaml_text import ConfigurationInvalid

TERMS = """\
version: 1.10
effective_on: 1.2.2027
major: no
terms:
  zone: Europe/Zurich
  uptime:
    target_percent: 99,95 %
    close_after_hours: 6 h
    bridge_hours: 06
    maintenance: {excluded: yes, notice_hours: 2 days}
    credit: {rule: tiers, tiers: [{below_percent: 99.999, percent_of_fee: 10 %}]}
  outage: {longer_than_hours: 24, credit: exact}
  support:
    week:
      mon: [[08:00, 12:00], [13:00, 17:30]]
      tue: 8h-12h, 13.00–17.30
      thu: [8:00, 17:00]
      sat:
      sun: closed
    business_day_minutes: 8,5 h
    holidays: []
    at_risk_percent: 75 %
    news_grace_minutes: 5
    first_response:
      cloud: &usual {down: 1 hour, serious: 4h, moderate: 1 Arbeitstag, limited: 2bd}
      on-premises: {<<: *usual, down: 240 min}
  quota:
    chf_per_hour: CHF 1'200.–
    warn_percent: 75 %, 100 %
"""
EVE = HolidayHours(date(2027, 12, 24), (("08:00", "12:00"),))
CHRISTMAS = date(2027, 12, 25)


def test_values_are_read_as_people_write_them(read):
    found = read(TERMS)
    uptime, support, quota = found.terms.uptime, found.terms.support, found.terms.quota
    assert (found.version, found.effective_on, found.major) == ("1.10", date(2027, 2, 1), False)
    assert (uptime.target_percent, uptime.close_after_hours, uptime.bridge_hours) == (Decimal("99.95"), 6, 6)
    assert (uptime.maintenance.excluded, uptime.maintenance.notice_hours) == (True, 48)
    assert uptime.credit == Tiers((Tier(Decimal("99.999"), Decimal(10)),))
    assert found.terms.outage.credit == Exact()
    assert support.week.mon == support.week.tue == (("08:00", "12:00"), ("13:00", "17:30"))
    assert (support.week.thu, support.week.sat, support.week.sun) == ((("08:00", "17:00"),), (), ())
    assert (support.business_day_minutes, support.at_risk_percent) == (510, 75)
    assert support.first_response.cloud == BUILT_IN.support.first_response.cloud
    assert support.first_response.on_premises.down == "4h"
    assert (str(quota.chf_per_hour), quota.warn_percent) == ("1200", (75, 100))


def test_what_programs_write_keeps_its_bytes(read):
    event = json.loads(encode(read(TERMS))) | {"effective_on": "0001-01-01"}
    days = [str(CHRISTMAS + timedelta(n)) for n in range(1_000)]
    hours = [["00:00", "00:00"], ["22:00", "24:00"], ["01:00", "05:00"]]
    event["terms"]["support"]["holidays"] = [days[0], *({"date": day, "hours": hours} for day in days[1:])]
    expected = encode(decode_event(msgspec.json.encode(event)))
    assert encode(read(json.dumps(event))) == expected
    del event["terms"]["support"]["holidays"][3:]
    assert (
        read(yaml.safe_dump(event))
        == read(json.dumps(event, indent="\t"))
        == decode_event(json.dumps(event).encode())
    )


@pytest.mark.parametrize(
    "written",
    [
        "{2027-12-24: 08:00-12:00, 2027-12-25: Christmas}",
        "{Christmas Eve: 24.12.2027 8-12, Christmas: 2027-12-25}",
        "[{date: 2027-12-24, name: Eve, hours: [[08:00, 12:00]]}, {date: 25.12.2027, name: Christmas}]",
        "[2027-12-24: {name: Eve, hours: 8-12}, 2027-12-25: Christmas]",
        "[24/12/2027 8h-12h Heiligabend, 25. Dezember 2027 1. Weihnachtstag]",
    ],
)
def test_holidays_may_have_names(read, written):
    assert read(TERMS.replace("[]", written)).terms.support.holidays == (EVE, CHRISTMAS)


def test_all_mistakes_are_named_with_line_and_nearest_key(read):
    text = TERMS.replace("thu:", "thur:").replace("    bridge", "    uptime_percent: 30\n    bridge")
    text = text.replace("CHF 1'200.–", "1,000").replace("99,95", "101").replace("[]", "[03/04/2027]")
    with pytest.raises(ConfigurationInvalid) as refused:
        read(text.replace("major: no", "#").replace("exact", "tiers"))
    assert [one.partition(" Allowed")[0].partition("; write")[0] for one in refused.value.mistakes] == [
        "f:1: major: is missing",
        "f:7: terms.uptime.target_percent: must be between 0 and 100, written like 99.5",
        "f:9: terms.uptime.uptime_percent: is not known here; did you mean `target_percent`?",
        "f:13: terms.outage.credit: 'tiers' is none of started-day, exact",
        "f:18: terms.support.week.thur: is not known here; did you mean `thu`?",
        "f:22: terms.support.holidays[0]: '03/04/2027' can mean 2027-03-04 or 2027-04-03",
        "f:29: terms.quota.chf_per_hour: '1,000' can mean 1000 or 1.00",
    ]


@pytest.mark.parametrize(
    "typed",
    [
        "8.00-17.00",
        "8h-17h",
        "8-17",
        "08:00 – 17:00 Uhr",
        "de 8h00 à 17h00",
        "8am to 5pm",
        "8-5 p.m.",
        "0800-1700",
    ],
)
def test_business_hours_are_read_in_their_usual_forms(typed):
    assert read_business_hours(typed) == (("08:00", "17:00"),)


@pytest.mark.parametrize(
    ("line", "day"),
    [
        ("31.12.2027", "2027-12-31"),
        ("Freitag, 31. Dezember 2027", "2027-12-31"),
        ("Dec 31, 2027 (New Year's Eve)", "2027-12-31"),
        ("1.5.2027;Fête du 1er mai", "2027-05-01"),
        ("2027-05-01 # 8-12 in other years", "2027-05-01"),
    ],
)
def test_a_holiday_is_read_in_its_usual_forms(line, day):
    assert str(read_holiday(line)) == day


@pytest.mark.parametrize(
    ("reader", "typed"),
    [
        *(
            (read_business_hours, one)
            for one in ("9-5", "1-5pm", "8-12, 1-5", "8.5-17", "8,30-17,00", "8-25", "8")
        ),
        *((read_allowance, one) for one in ("4", "2 days", "1d", "1 Woche", "90 s")),
        (read_whole_percents, "87,5 %"),
        (read_holiday, "24.12.2027 - 31.12.2027"),
        (read_holiday, "24.12.2027, 25.12.2027"),
        (read_holiday, "1. und 2. Januar 2027"),
        (read_holiday, "1 Jan - 2 Jan 2027"),
        (read_holiday, "24.12.2027 bis 12 Uhr"),
        (read_holiday, "24.12.2027 half day"),
        (read_holiday, "24.12.2027 Nachmittag"),
    ],
)
def test_what_could_be_misread_is_refused(reader, typed):
    with pytest.raises(UnreadableValue):
        reader(typed)
