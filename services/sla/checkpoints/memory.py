"""How much memory the container has left for the writer of checkpoints.

At its limit, Kubernetes kills every process of a container: the service would die with the writer.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

_CGROUP = Path("/sys/fs/cgroup")
_LIMIT_AND_USE = (("memory.max", "anon"), ("memory/memory.limit_in_bytes", "total_rss"))
"""For cgroups v2 and v1: (file with the memory limit, key in `memory.stat` for the memory in use). The memory
in use does not include the page cache."""
_NO_LIMIT = 2**60
_RESERVED_PERCENT = 15
"""The share of the memory limit that is reserved for the service to grow while the writer runs."""


def spare_bytes(cgroup: Path = _CGROUP) -> int | None:
    """Returns how many bytes of memory another process may use, or None if no container limit is known."""
    for name, used in _LIMIT_AND_USE:
        with suppress(OSError, ValueError, KeyError):  # without a limit, v2 has "max"
            if (limit := int((cgroup / name).read_text())) < _NO_LIMIT:
                lines = (cgroup / name).with_name("memory.stat").read_text().splitlines()
                use = int(dict(line.split() for line in lines)[used])
                return max(0, limit * (100 - _RESERVED_PERCENT) // 100 - use)
    return None
