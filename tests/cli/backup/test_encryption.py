"""What a passphrase encrypts, and when a backup needs one."""

from __future__ import annotations

import gzip
import os
from hashlib import sha256
from pathlib import Path

import pytest
from msgspec import json

from cli.archive.storage import Storage
from cli.backup import dumps
from cli.backup.encryption import choose_encryption
from garant.errors import OperatorError
from shared.security import backup_passphrase
from tests.cli.kit.commands import refusal

FILES = {"support.db": b"Dear Eve, " * 3, "home/empty": b"", "secrets/home/a.token": b"hush" * 4}
PLAIN, SECRETS_ONLY = (dumps.Dump("a", "/", salt, format=1) for salt in (b"", b"salt"))
WHOLE = dumps.Dump("a", "/", b"salt", is_all_encrypted=True)


@pytest.fixture
def quick_keys(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (dumps, backup_passphrase):
        monkeypatch.setattr(module, "derive_key", lambda text, salt: sha256(text.encode() + salt).digest())


def write(
    tmp_path: Path, files: dict[str, bytes] = FILES, *, is_whole: bool = True
) -> tuple[Storage, dumps.Dump]:
    for name, data in files.items():
        Storage(str(tmp_path / "in")).write(name, data)
    storage = Storage(str(tmp_path / "target"))
    dump = dumps.Dump("20270105T031500Z", "/home", b"salt", is_all_encrypted=is_whole)
    dumps.write_dump(storage, dump, tmp_path / "in", "open sesame")
    return storage, dumps.read_index(storage, dump.name)


def read(storage: Storage, dump: dumps.Dump, folder: Path, passphrase: str) -> dict[str, bytes | None]:
    dumps.read_dump(storage, dump, folder, passphrase)
    return {name: Storage(str(folder)).read(name) for name in Storage(str(folder)).list_files()}


@pytest.mark.usefixtures("quick_keys")
@pytest.mark.parametrize("piece_bytes", [16, 40_000, 1_000_000])
def test_a_passphrase_encrypts_every_file_of_a_dump(tmp_path: Path, monkeypatch, piece_bytes: int) -> None:
    monkeypatch.setattr(dumps, "_PIECE_BYTES", piece_bytes)
    files = FILES | {"billing.db": os.urandom(min(5 * piece_bytes, 200_000))}
    storage, dump = write(tmp_path, files)
    assert {Path(one).suffix for one in storage.list_files()} == {".enc", ".index"}
    assert read(storage, dump, tmp_path / "none", "") == {}
    with pytest.raises(OperatorError, match="Wrong passphrase"):
        read(storage, dump, tmp_path / "wrong", "open barley")
    assert read(storage, dump, tmp_path / "out", "open sesame") == files


@pytest.mark.usefixtures("quick_keys")
def test_a_file_that_ends_exactly_with_one_of_the_ciphers_chunks_is_restored(tmp_path: Path) -> None:
    files = {f"home/{size}": os.urandom(size) for size in range(16_384 - 24, 16_385)}
    assert read(*write(tmp_path, files), tmp_path / "out", "open sesame") == files


@pytest.mark.usefixtures("quick_keys")
@pytest.mark.parametrize("change", ["byte", "last piece", "all pieces", "file", "swap"])
def test_a_dump_that_was_altered_together_with_its_index_is_refused(
    tmp_path: Path, monkeypatch, change
) -> None:
    monkeypatch.setattr(dumps, "_PIECE_BYTES", 16)
    storage, dump = write(tmp_path)
    checksums, path = dump.files["support.db"], dump.path_of("support.db", 1)
    if change == "file":
        del dump.files["home/empty"]
    elif change.endswith(("piece", "pieces")):
        del checksums[0 if change == "all pieces" else 1 :]
    else:
        data = storage.read(path if change == "byte" else dump.path_of("secrets/home/a.token", 1))
        storage.write(path, data := data[:-1] + bytes([data[-1] ^ (change == "byte")]))
        checksums[1] = sha256(data).hexdigest()
    with pytest.raises(OperatorError, match="somebody has altered it"):
        read(storage, dump, tmp_path / "out", "open sesame")


@pytest.mark.usefixtures("quick_keys")
def test_until_it_is_confirmed_a_lost_passphrase_costs_only_the_secrets(tmp_path: Path) -> None:
    storage, dump = write(tmp_path, is_whole=False)
    assert read(storage, dump, tmp_path / "some", "").keys() == {"support.db", "home/empty"}
    assert read(storage, dump, tmp_path / "all", "open sesame") == FILES


def test_a_dump_of_release_0_6_0_opens_with_and_without_its_passphrase(tmp_path: Path) -> None:
    storage = Storage(str(Path(__file__).parent / "fixtures/0.6.0"))
    dump = dumps.read_index(storage, *dumps.list_dumps(storage))
    assert read(storage, dump, tmp_path / "some", "") == {"support.db": b"tickets"}
    assert read(storage, dump, tmp_path / "all", " hush e\u0301")["secrets/home/console.token"] == b"a token"


@pytest.mark.usefixtures("quick_keys", "clean_environment")
def test_a_restore_says_what_a_lost_passphrase_costs(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setenv("GARANT_HOME", str(tmp_path / "home"))
    storage, dump = write(tmp_path)
    for command in ("restore", "restore --without-secrets"):
        assert "tickets, emails, invoices" in refusal(command, storage.location)
    assert json.decode(gzip.decompress(storage.read(f"dumps/{dump.name}.index")))["format"] == 2


@pytest.mark.usefixtures("quick_keys")
@pytest.mark.parametrize("last", [PLAIN, SECRETS_ONLY, None])
def test_an_upgrade_encrypts_more_only_once_the_passphrase_was_typed_again(tmp_path: Path, last) -> None:
    if last is None:  # the earlier backups went to another target
        (tmp_path / ".last-dumps").mkdir()
    for passphrase in ("first", "changed"):
        assert choose_encryption(tmp_path, passphrase, last, True, accepts_none=False) == "secrets"
    assert backup_passphrase.is_confirmation_awaited(tmp_path)
    assert [backup_passphrase.is_awaited_passphrase(tmp_path, one) for one in ("first", "changed")] == [
        False,
        True,
    ]
    backup_passphrase.confirm(tmp_path)
    assert choose_encryption(tmp_path, "changed", last, True, accepts_none=False) == "all"
    assert not backup_passphrase.is_confirmation_awaited(tmp_path)


@pytest.mark.usefixtures("quick_keys")
@pytest.mark.parametrize(("last", "then"), [(PLAIN, "all"), (SECRETS_ONLY, "secrets")])
def test_an_upgrade_never_stops_backups_without_a_passphrase(tmp_path: Path, last, then: str) -> None:
    assert choose_encryption(tmp_path, "", last, True, accepts_none=False) == "none"
    assert choose_encryption(tmp_path, "added later", last, True, accepts_none=False) == then


def test_backups_that_an_earlier_release_began_without_a_passphrase_go_on(tmp_path: Path) -> None:
    last = dumps.Dump("a", "/", b"", is_exempt=True)
    assert choose_encryption(tmp_path, "", last, True, accepts_none=False) == "none"


@pytest.mark.usefixtures("quick_keys")
def test_a_passphrase_that_is_removed_is_no_longer_asked_for_until_it_is_back(tmp_path: Path) -> None:
    last = dumps.Dump("a", "/", b"salt")
    assert choose_encryption(tmp_path, "old", SECRETS_ONLY, True, accepts_none=False) == "secrets"
    with pytest.raises(OperatorError, match="GARANT_BACKUP_UNENCRYPTED=true"):
        choose_encryption(tmp_path, "", last, True, accepts_none=False)
    assert choose_encryption(tmp_path, "", last, True, accepts_none=True) == "declined"
    assert not backup_passphrase.is_confirmation_awaited(tmp_path)
    assert choose_encryption(tmp_path, "old", last, True, accepts_none=True) == "secrets"


@pytest.mark.parametrize("last", [None, WHOLE, dumps.Dump("moved from the own disk", "/", b"")])
def test_another_machine_needs_a_passphrase_or_a_refusal_also_if_one_was_removed(
    tmp_path: Path, last
) -> None:
    assert choose_encryption(tmp_path, "new", None, True, accepts_none=False) == "all"
    with pytest.raises(OperatorError, match="GARANT_BACKUP_UNENCRYPTED=true"):
        choose_encryption(tmp_path, "", last, True, accepts_none=False)
    assert choose_encryption(tmp_path, "", last, True, accepts_none=True) == "declined"
    assert choose_encryption(tmp_path, "", last, False, accepts_none=False) == "none"
    assert choose_encryption(tmp_path, "new", last, True, accepts_none=True) == "all"


@pytest.mark.usefixtures("quick_keys")
def test_backups_beside_the_data_confirm_no_passphrase_that_only_a_crontab_has(tmp_path: Path) -> None:
    (tmp_path / ".last-dumps").mkdir()
    for last in (None, dumps.Dump("a", "/", b"")):
        assert choose_encryption(tmp_path, "", last, False, accepts_none=False) == "none"
    assert choose_encryption(tmp_path, "old", SECRETS_ONLY, True, accepts_none=False) == "secrets"
