"""The process that writes checkpoints does the SLA service no harm."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from services.sla.checkpoints import keeper
from services.sla.checkpoints.memory import spare_bytes


@pytest.mark.parametrize(
    ("files", "spare"),
    [
        ({"memory.max": "1000\n", "memory.stat": "anon 300\nfile 600\n"}, 550),
        ({"memory.max": "1000\n", "memory.stat": "anon 900\n"}, 0),
        ({"memory.max": "max\n", "memory.stat": "anon 300\n"}, None),
        ({"memory/memory.limit_in_bytes": "1000\n", "memory/memory.stat": "total_rss 300\n"}, 550),
        ({"memory/memory.limit_in_bytes": f"{2**63 - 4096}\n", "memory/memory.stat": "total_rss 3\n"}, None),
        ({}, None),
    ],
)
def test_spare_memory_is_what_the_container_has_left(tmp_path, files, spare):
    (tmp_path / "memory").mkdir()
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    assert spare_bytes(tmp_path) == spare


def test_without_room_no_writer_is_started_and_the_pauses_grow(monkeypatch):
    pauses = []

    async def sleep(seconds):
        pauses.append(seconds)
        if len(pauses) == 18:
            raise asyncio.CancelledError

    monkeypatch.setattr(keeper, "spare_bytes", lambda: 0)
    monkeypatch.setattr(keeper, "find_due", lambda _, partitions: partitions)
    monkeypatch.setattr(asyncio, "sleep", sleep)
    monkeypatch.setattr(asyncio, "create_subprocess_exec", lambda *_, **__: pytest.fail("it was started"))
    partitions = {0: SimpleNamespace(position=5_000)}
    ownership = SimpleNamespace(lock=asyncio.Lock(), partitions=partitions, save_again=list)
    with pytest.raises(asyncio.CancelledError):
        asyncio.run(keeper.keep_checkpoints(ownership, None))
    assert pauses[1::2] == [300, 600, 1_200, 2_400, 4_800, 9_600, 19_200, 21_600, 21_600]
