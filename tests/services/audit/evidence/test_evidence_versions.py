"""Another version of tzdata or of the rules is never reported as rewriting, and hides none."""

import json
import re
import sys
from contextlib import contextmanager
from datetime import date
from zoneinfo import ZoneInfo

import pytest
from msgspec.structs import replace

from garant.events.codec import encode, encode_entry
from garant.events.terms import terms_event
from garant.terms import BUILT_IN, BUILT_IN_UPTIME, Maintenance, MaintenanceLimit
from services.audit.evidence import replay_file
from services.audit.figures import monthly_list
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from services.sla.projections.rules_version import RULES_VERSION
from shared import calendar
from shared.security.signatures import sign
from tests.services.audit.kit.python314_histories import FOLDER, HISTORIES, JournalEntries
from tests.services.audit.kit.signed_files import (
    KEY,
    OUTAGE,
    check,
    evidence,
    signed_list,
    with_old_event,
)
from tests.services.sla.kit.story import (
    Story,
    announced,
    changed,
    close_month,
    corrected,
    instant,
    november,
    started,
)

INSTALLED = calendar.tzdata_version()


@contextmanager
def other_tzdata(version="2099.1"):
    """A version in which every zone is an hour ahead of Zurich."""

    def forget():
        for name, module in list(sys.modules.items()):
            if name.startswith(("services.sla", "shared.calendar")):
                for cached in (one for one in vars(module).values() if hasattr(one, "cache_clear")):
                    cached.cache_clear()

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(calendar, "zone", lambda _: ZoneInfo("Europe/Helsinki"))
        for module in replay_file, monthly_list:
            patch.setattr(module, "tzdata_version", lambda: version)
        forget()
        try:
            yield
        finally:
            forget()


@pytest.fixture
def entries():
    story = november(OUTAGE, ("2026-11-30 22:00", "2026-11-30 23:59"))
    close_month(story)
    return story.entries


def kept(entries):
    projection = SlaProjection(History())
    for offset, entry in enumerate(entries):
        projection.apply(offset, entry)
    return evidence(entries), signed_list(projection.history)


def without_versions(signed):
    content = signed[: signed.rstrip().rindex(b"\n") + 1]
    return sign(re.sub(rb',"rules":\d+,"tzdata":"[^"]*"', b"", content), KEY)


def test_files_and_lists_name_their_versions(entries):
    for signed in kept(entries):
        named = json.loads(signed.splitlines()[-2])
        assert (named["rules"], named["tzdata"]) == (RULES_VERSION, INSTALLED)


def test_a_list_of_another_tzdata_says_which_to_install(entries, tmp_path):
    with other_tzdata():
        file, listed = kept(entries)
    status, text = check(tmp_path, file, listed)
    assert (status, "REWRITTEN" in text) == (2, False)
    assert "Run `pip install tzdata==2099.1`" in text
    assert "warning:" in check(tmp_path, file)[1]
    status, text = check(tmp_path, without_versions(file), without_versions(listed))
    assert (status, "names no version of tzdata" in text) == (2, True)
    report = json.loads(check(tmp_path, evidence(entries), listed, options=["--json"])[1])
    assert (report["intact"], "2099.1" in report["since"][0]["undecided"]) == (None, True)


def test_files_of_two_versions_are_no_rewriting(entries, tmp_path):
    with other_tzdata():
        theirs = kept(entries)
    ours = kept(entries)
    for later, earlier in (theirs, ours), (ours, theirs):
        for one in earlier:
            status, text = check(tmp_path, later[0], one)
            assert (status != 1, "REWRITTEN" in text) == (True, False), text


def test_no_version_hides_an_erased_outage_or_another_price(entries, tmp_path):
    file, listed = kept(entries)
    with other_tzdata():
        erased = evidence([one for one in entries if b"2026-11-10" not in one])
        cheaper = evidence([one.replace(b'"1200.00"', b'"1100.00"') for one in entries])
    for later, earlier in (erased, file), (erased, listed), (cheaper, file):
        for one in earlier, without_versions(earlier):
            status, text = check(tmp_path, later, one)
            assert (status, "REWRITTEN" in text) == (1, True), text


def test_no_version_hides_backdated_maintenance_under_a_limit(tmp_path):
    uptime = replace(BUILT_IN_UPTIME, maintenance=Maintenance(True, 48, limit=MaintenanceLimit(24, "month")))
    story = Story().at("2026-11-01 00:00")
    story.record(terms_event("t", date(2026, 1, 1), False, replace(BUILT_IN, uptime=uptime)), started())
    story.observe("2026-11-01 00:00", "2026-12-01 00:00", OUTAGE)
    close_month(story)
    later = evidence(with_old_event(story.entries, announced(*OUTAGE)))
    for earlier in kept(story.entries):
        assert check(tmp_path, later, without_versions(earlier))[0] == 1


def test_a_later_change_makes_no_midnight_that_hides_an_outage(tmp_path):
    story, rewritten = november(("2026-11-10 22:30", "2026-11-11 00:20")), november()
    close_month(story), close_month(rewritten)
    rewritten.at("2026-12-05 09:00").record(changed("2026-11-11", price="1200.00"))
    assert check(tmp_path, evidence(rewritten.entries), without_versions(kept(story.entries)[1]))[0] == 1


def test_a_line_that_is_gone_at_midnight_explains_only_what_follows_from_it(tmp_path):
    story = november(OUTAGE)
    story.record(announced("2026-12-20 01:00", "2026-12-20 02:00", "2026-12-01 00:00"))
    close_month(story)
    *before, _, closing = story.entries
    forged = encode_entry(instant("2026-12-01 00:00"), encode(corrected(*OUTAGE, "up")))
    widening = encode_entry(instant("2026-12-05 09:00"), encode(changed("2027-02-01", price="1200.00")))
    later = evidence([*before, forged, closing, widening])
    assert check(tmp_path, later, without_versions(evidence(story.entries)))[0] == 1


def test_a_version_is_never_more_than_a_version_in_the_advised_command(entries, tmp_path):
    file = evidence(entries)
    for signed in kept(entries):
        content = signed[: signed.rstrip().rindex(b"\n") + 1]
        named = sign(content.replace(b'"tzdata":"', b'"tzdata":"1 another-package '), KEY)
        status, text = check(tmp_path, file, named)
        assert (status, "pip install" in text) == (2, False)


def test_a_correction_that_only_python_314_accepted_is_no_rewriting(tmp_path):
    earlier = sign((FOLDER / "amounts.evidence.jsonl").read_bytes(), KEY)

    def later(entries):
        return sign(replay_file.make_evidence(JournalEntries(entries), "A-1").content, KEY)

    status, text = check(tmp_path, later(HISTORIES["amounts"]), earlier)
    assert (status, "times written as 24:00:00" in text, "REWRITTEN" in text) == (2, True, False), text
    erased = [one for one in HISTORIES["amounts"] if b'"target":"stays","at":"2026-11-10' not in one]
    status, text = check(tmp_path, later(erased), earlier)
    assert (status, "REWRITTEN" in text) == (1, True)
