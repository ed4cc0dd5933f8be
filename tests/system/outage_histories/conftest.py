import pytest

pytest.register_assert_rewrite("tests.system.outage_histories.history", "tests.system.outage_histories.views")
