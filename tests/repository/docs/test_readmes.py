"""The README of each service, and those of `cli`, `shared` and `garant`, are maps of their folders."""

import re

import pytest

from tests.kit.source_files import ROOT


@pytest.mark.parametrize(
    "readme",
    sorted(
        [
            *ROOT.glob("services/*/README.md"),
            *(ROOT / name / "README.md" for name in ("cli", "shared", "garant")),
        ]
    ),
    ids=lambda path: path.parent.name,
)
def test_it_lists_every_package_and_nothing_that_is_gone(readme):
    cells = re.findall(r"^\|(.*?)\|", readme.read_text(), re.M)
    listed = {readme.parent / name for name in re.findall(r"`(.*?)`", "".join(cells))}
    assert [one for one in listed if not one.exists()] == []
    assert {one.parent for one in readme.parent.glob("*/__init__.py")} <= listed
