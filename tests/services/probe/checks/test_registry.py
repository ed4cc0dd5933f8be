"""The agent knows exactly the kinds of check that the status service accepts, and tells them apart."""

from __future__ import annotations

from itertools import permutations
from typing import get_args

import pytest

from garant.events import Check, TargetConfigured
from services.probe.checks.registry import CheckConfig, list_model_kinds
from services.probe.configuration.configured_targets import read_target
from shared.targets.kinds import KINDS


def test_each_kind_has_one_model_and_each_model_a_kind():
    assert sorted(list_model_kinds()) == sorted(KINDS)


def test_no_model_derives_from_another_as_which_it_would_be_probed():
    models = get_args(get_args(CheckConfig)[0])
    assert models
    assert [pair for pair in permutations(models, 2) if issubclass(*pair)] == []


@pytest.mark.parametrize("kind", KINDS)
def test_a_check_from_the_console_is_probed_as_its_kind_and_under_its_name(kind):
    name = KINDS[kind].example
    event = TargetConfigured("app", "App", "app.test", 10, (Check(name, True),), ("zurich",), 2, 2, "olga")
    (check,) = read_target(event).checks
    assert (check.kind, check.check) == (kind, name)
