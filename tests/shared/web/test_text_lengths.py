"""A request's text is no longer than its column, which only PostgreSQL would notice."""

import pytest
from pydantic import ValidationError

from shared.requests.billing.credits import DeclineCredits
from shared.requests.support.customer_emails import AnnouncedCredit
from shared.requests.support.staff import Invitation


@pytest.mark.parametrize(
    ("model", "field", "width"),
    [(DeclineCredits, "author", 200), (AnnouncedCredit, "credit", 500), (Invitation, "name", 200)],
)
def test_a_text_may_fill_its_column_and_no_more(model, field, width):
    def is_refused(length):
        with pytest.raises(ValidationError) as refusal:  # the other fields are missing
            model.model_validate({field: "a" * length})
        return any(error["loc"] == (field,) for error in refusal.value.errors())

    assert (is_refused(width), is_refused(width + 1)) == (False, True)
