"""The files that operators edit in GARANT_HOME, and what a mistake in them does."""

import os
import subprocess
from itertools import product

import pytest

from cli.local.empty.installation import own_file
from cli.platform.check_home import check_home_files
from cli.server.system_files import settings_template
from services.status.page.content.config import load_last_good
from shared.runtime.settings_file import (
    SettingsFileInvalid,
    load_settings_file,
    read_settings_file,
    update_settings_file,
)
from shared.user_input.yaml_text import ConfigurationInvalid


@pytest.fixture
def file(tmp_path):
    return tmp_path / "garant.env"


@pytest.mark.parametrize(
    ("line", "value"),
    [
        ("GARANT_A=pa$s#w=o\\rd'", "pa$s#w=o\\rd'"),
        ("GARANT_A=#first", "#first"),
        ("  export GARANT_A = abcd efgh  # an app password", "abcd efgh"),
        ("GARANT_A='$x # y' # it's quoted", "$x # y"),
        ('GARANT_A="Müller\'s"', "Müller's"),
        ("GARANT_A= # later", ""),
        ("GARANT_A=1\r\n\r\n# GARANT_A=3\r\nGARANT_A=2", "2"),
    ],
)
def test_a_value_stays_as_it_was_pasted(file, line, value):
    for encoding in ("utf-8", "utf-8-sig", "utf-16", "cp1252"):
        file.write_bytes(line.encode(encoding))
        assert read_settings_file(file) == {"GARANT_A": value}


@pytest.mark.parametrize(
    "line",
    [
        *("GARANT_A: hunter2", "GARANT_A='hunter2", "GARANT_A=“hunter2”", 'GARANT_A="$(cat hunter2)"'),
        *("GARANT_A=hunter2 GARANT_B=2", "GARANT_A='hunter2' GARANT_B='2'", "GARANT_A='hunter2''s'"),
        *("LD_PRELOAD=hunter2", "GARANT_HOME=hunter2"),
    ],
)
def test_a_doubtful_line_is_refused_without_its_value(file, line):
    file.write_text(f"# mine\n{line}\n")
    with pytest.raises(SettingsFileInvalid, match="line 2") as refusal:
        read_settings_file(file)
    assert "hunter2" not in str(refusal.value)


def test_the_environment_wins_and_a_restarted_service_ignores_later_edits(file, monkeypatch):
    monkeypatch.setattr(os, "environ", {"GARANT_HOME": str(file.parent), "GARANT_A": "exported"})
    file.write_text("GARANT_A=1\nGARANT_B=2\nGARANT_C=\n")
    load_settings_file()
    file.write_text("half a li")
    load_settings_file()
    assert [os.environ.get(f"GARANT_{name}") for name in "ABC"] == ["exported", "2", None]
    assert file.stat().st_mode & 0o077 == 0


def test_an_update_keeps_the_other_lines(file):
    file.write_text("# mine\nGARANT_A=1\nGARANT_B=2 # why")
    update_settings_file(file, {"GARANT_A": "a #b", "GARANT_C": "3"})
    assert file.read_text() == "# mine\nGARANT_A='a #b'\nGARANT_B=2 # why\nGARANT_C=3\n"


def test_every_value_that_is_written_is_read_back_by_garant_and_by_a_shell(file):
    pieces = ("", "'", '"', "$a", "`", "\\", " ", " #", "é“", " B=", "~", "'\"'\"'")
    values = {f"GARANT_{number}": "".join(one) for number, one in enumerate(product(pieces, repeat=3))}
    update_settings_file(file, values)
    assert read_settings_file(file) == values
    script = f"set -a; . {file}; exec env"
    printed = subprocess.run(["/bin/sh", "-c", script], env={}, capture_output=True, encoding="utf-8").stdout
    assert dict(line.split("=", 1) for line in printed.splitlines()).items() >= values.items()


@pytest.mark.parametrize("value", ["a\nGARANT_B=b", "a\r", "a\u2028b"])
def test_a_value_with_a_line_break_is_not_written(file, value):
    with pytest.raises(SettingsFileInvalid, match="give GARANT_A a value without one"):
        update_settings_file(file, {"GARANT_A": value})
    assert not file.exists()


def test_the_check_finds_a_misspelt_setting(file):
    file.write_bytes(settings_template() + b"GARANT_SUPORT_IMAP_HOST=x\nGARANT_SECRET_SHOP=x\n")
    assert list(check_home_files(file.parent)) == [
        "garant.env: GARANT_SUPORT_IMAP_HOST is not a setting; did you mean GARANT_SUPPORT_IMAP_HOST?"
    ]


def test_the_page_keeps_the_last_good_version_of_its_file(tmp_path):
    path = own_file(tmp_path, "status.yaml")
    good = load_last_good(path, tmp_path)
    path.write_text(path.read_text().replace("vendor: Garant", "vendor: Spree\nlogo: logo.png"))
    kept = load_last_good(path, tmp_path)
    assert (good.mistakes, kept.model_dump()) == ((), good.model_dump())
    assert "logo" in kept.mistakes[0]
    assert tuple(check_home_files(tmp_path)) == kept.mistakes
    with pytest.raises(ConfigurationInvalid, match="logo"):
        load_last_good(path, tmp_path / "new home")
