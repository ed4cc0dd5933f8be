"""Another version of tzdata or of the rules is never reported as rewriting, and hides none."""

import json
import re
import sys
from contextlib import contextmanager
from zoneinfo import ZoneInfo

import pytest

from services.sla.audit.evidence import replay_file
from services.sla.figures import monthly_list
from services.sla.projections.history import History
from services.sla.projections.rules_version import RULES_VERSION
from services.sla.projections.sla_projection import SlaProjection
from shared import calendar
from shared.security.signatures import sign
from tests.audit.python314_histories import FOLDER, HISTORIES, JournalEntries
from tests.audit.test_evidence_check import KEY, OUTAGE, check, evidence, signed_list
from tests.sla.story import close_month, november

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


def test_a_correction_that_only_python_314_accepted_is_no_rewriting(tmp_path):
    earlier = sign((FOLDER / "amounts.evidence.jsonl").read_bytes(), KEY)

    def later(entries):
        return sign(replay_file.make_evidence(JournalEntries(entries), "A-1").content, KEY)

    status, text = check(tmp_path, later(HISTORIES["amounts"]), earlier)
    assert (status, "times written as 24:00:00" in text, "REWRITTEN" in text) == (2, True, False), text
    erased = [one for one in HISTORIES["amounts"] if b'"target":"stays","at":"2026-11-10' not in one]
    status, text = check(tmp_path, later(erased), earlier)
    assert (status, "REWRITTEN" in text) == (1, True)
