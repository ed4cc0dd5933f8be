import pytest

pytest.register_assert_rewrite("tests.outage_histories.history", "tests.outage_histories.views")
