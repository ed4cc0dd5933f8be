"""The list that the vendor signs has late credits and rights to terminate."""

from datetime import date

from garant.time import HOUR
from services.audit.evidence.comparison import find_revised
from services.audit.evidence.signed_files import SignedFile
from services.audit.figures.monthly_list import list_month
from tests.services.audit.kit.exclusions import excluded, withdrawn
from tests.services.audit.kit.reported_story import strict_november
from tests.services.sla.kit.late_facts import OUTAGE, begun, finish
from tests.services.sla.kit.story import corrected


def test_the_signed_list_has_late_credits_and_names_only_a_right_that_exists():
    owned = [(strict_november().projection.history, ["S-1"])]
    october, november = (list_month("A-1", owned, date(2026, month, 1)) for month in (10, 11))
    assert [(one.credit, one.total) for one in november.credits] == [("S-1/response/T-1", 30_000)]
    assert '"may_terminate":true' in november.model_dump_json()
    assert '"met":false}' in october.model_dump_json()


def test_an_excluded_outage_is_signed_and_is_missed_only_when_its_measurement_goes():
    history = (story := finish(begun(), OUTAGE)).projection.history
    assert "excluded" not in list_month("A-1", [(history, ["S-1"])], None).model_dump_json()
    story.record(excluded(*OUTAGE))
    file = SignedFile("", list_month("A-1", [(history, ["S-1"])], None), history=history)
    assert [(one.down_ms, one.excluded_ms) for one in file.figures.outages] == [(0, 12 * HOUR)]
    assert find_revised(file, file) == []
    story.record(withdrawn(story.now))
    assert not any("outage" in one for one in find_revised(file, file))
    story.record(corrected(*OUTAGE, "up"))
    (change,) = find_revised(file, file)
    assert change.startswith("Missing: outage of S-1")
    assert change.endswith("(12 h excluded).")
