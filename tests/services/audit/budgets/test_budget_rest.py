"""How much of the status service's time the error budgets may take."""

import pytest

from services.audit.budgets.api import _rest_s


@pytest.mark.parametrize(("took_s", "rest_s"), [(0.01, 2), (1, 9), (5, 10), (20, 20)])
def test_a_long_update_is_followed_by_a_long_rest(took_s, rest_s):
    assert _rest_s(took_s) == rest_s
