"""The list that the vendor signs has late credits and rights to terminate."""

from datetime import date

from services.sla.figures.monthly_list import list_month
from tests.figures.reported_story import strict_november


def test_the_signed_list_has_late_credits_and_names_only_a_right_that_exists():
    owned = [(strict_november().projection.history, ["S-1"])]
    october, november = (list_month("A-1", owned, date(2026, month, 1)) for month in (10, 11))
    assert [(one.credit, one.total) for one in november.credits] == [("S-1/response/T-1", 30_000)]
    assert '"may_terminate":true' in november.model_dump_json()
    assert '"met":false}' in october.model_dump_json()
