"""Reading a text as a file of terms."""

import pytest

from cli.commands.terms import read_terms


@pytest.fixture
def read(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def read(text):
        (tmp_path / "f").write_text(text)
        return read_terms((tmp_path / "f").relative_to(tmp_path))

    return read
