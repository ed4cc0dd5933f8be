"""A pytest plugin that has each worker fill its share of two caches on disk, which all workers then read.

In a new clone, every worker would rewrite the assertions of every test file, and search every module of the
product for constants that Hypothesis may try. They do so at the same moment, so none profits from the others.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import pytest
from _pytest.assertion import rewrite
from hypothesis.internal.constants_ast import constants_from_module


@pytest.hookimpl(tryfirst=True)
def pytest_collection(session: pytest.Session) -> None:
    config = session.config
    files = sorted(file for folder in config.args for file in Path(folder).absolute().rglob("test_*.py"))
    for file in _choose_share(config, files):
        cached = rewrite.get_cache_dir(file) / f"{file.stem}{rewrite.PYC_TAIL}"
        if not cached.exists() and rewrite.try_makedirs(cached.parent):
            with suppress(SyntaxError, SyntaxWarning):  # collecting the file reports it
                source_hash, code = rewrite._rewrite_test(file, config)
                rewrite._write_pyc(config.stash[rewrite.assertstate_key], code, source_hash, cached)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config) -> None:
    names = sorted(
        name for name in sys.modules if name.startswith(("cli.", "garant.", "services.", "shared."))
    )
    for name in _choose_share(config, names):
        constants_from_module(sys.modules[name])


def _choose_share[T](config: pytest.Config, work: Sequence[T]) -> Sequence[T]:
    """This worker's part of `work`; nothing in a run without workers."""
    if (worker := getattr(config, "workerinput", None)) is None:
        return ()
    return work[int(worker["workerid"].removeprefix("gw")) :: worker["workercount"]]
