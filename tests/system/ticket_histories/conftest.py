import pytest

pytest.register_assert_rewrite("tests.system.ticket_histories.history", "tests.system.ticket_histories.views")
