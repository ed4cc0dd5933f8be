"""The tests' folders mirror the product's, and what tests share is in a kit (CONTRIBUTING.md)."""

from collections import Counter
from pathlib import PurePath

import pytest

from tests.kit.source_files import ROOT, read_source, sources

pytestmark = pytest.mark.slow  # `make check` runs these, too

WITHOUT_COUNTERPART = ("tests/deploy", "tests/kit", "tests/repository", "tests/system")


def is_test(name):
    return name.startswith("test_") or name == "conftest"


def test_nothing_imports_a_test_module_or_a_conftest():
    imports = [(path, name) for path in sources("tests", "bench") for _, name in read_source(path).imports]
    borrowed = [
        one for one in imports if one[1].startswith("tests.") and any(map(is_test, one[1].split(".")))
    ]
    assert borrowed == []


def test_each_folder_of_tests_is_a_folder_of_the_product():
    folders = {PurePath(path).parent for path in sources("tests") if not path.startswith(WITHOUT_COUNTERPART)}
    mirrors = {folder.relative_to("tests") for folder in folders if folder.name != "kit"}
    assert [str(one) for one in mirrors if not (ROOT / one).is_dir()] == []


def test_what_tests_share_is_in_one_kit_for_each_service():
    paths = [
        PurePath(path) for path in sources("tests/services", "tests/shared", "tests/cli", "tests/garant")
    ]
    helpers = [path for path in paths if not is_test(path.stem)]
    assert [str(path) for path in helpers if path.parent.name != "kit"] == []
    kits = Counter(kit.parts[: 2 + (kit.parts[1] == "services")] for kit in {path.parent for path in helpers})
    assert set(kits.values()) == {1}
