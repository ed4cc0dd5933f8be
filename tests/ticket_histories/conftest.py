import pytest

pytest.register_assert_rewrite("tests.ticket_histories.history", "tests.ticket_histories.views")
