"""A caller goes on after the refusals that it expects, and after no others."""

from __future__ import annotations

import pytest

from garant.client import RequestRefused, ServiceAway
from shared.web.refusals import ignore_refusal


@pytest.mark.parametrize("status", [404, 422])
def test_a_refusal_with_a_named_status_only_ends_the_block(status: int) -> None:
    with ignore_refusal(404, 422):
        raise RequestRefused("no", "billing", status)


@pytest.mark.parametrize("error", [RequestRefused("no", "billing", 409), ServiceAway("away"), OSError(404)])
def test_every_other_error_is_raised(error: Exception) -> None:
    with pytest.raises(type(error)), ignore_refusal(404, 422):
        raise error
