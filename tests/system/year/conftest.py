import pytest

pytest.register_assert_rewrite("tests.system.year.checks", "tests.system.year.story")
