"""Tells a cache whose entries have no known size when to give memory back. Only Linux provides the figures."""

import functools
import os
from pathlib import Path

_MAX_SHARE = 0.5
_USAGE = Path("/proc/self/statm")
_CONTAINER_LIMITS = (Path("/sys/fs/cgroup/memory.max"), Path("/sys/fs/cgroup/memory/memory.limit_in_bytes"))


def is_memory_short() -> bool:
    if (limit := _limit()) is None:
        return False
    try:
        resident_pages = int(_USAGE.read_text().split()[1])
    except OSError:
        # The process has no memory or no file descriptor left.
        return True
    return resident_pages * os.sysconf("SC_PAGE_SIZE") > _MAX_SHARE * limit


@functools.cache
def _limit() -> int | None:
    """The lowest limit of the machine, the container and the process, in bytes."""
    if not os.access(_USAGE, os.R_OK):
        return None
    import resource  # Windows lacks it.

    machine = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    container = [path.read_text().strip() for path in _CONTAINER_LIMITS if os.access(path, os.R_OK)]
    process = [resource.getrlimit(kind)[0] for kind in (resource.RLIMIT_AS, resource.RLIMIT_DATA, resource.RLIMIT_RSS)]
    limits = [machine, *(int(text) for text in container if text.isdigit()), *process]
    return min(limit for limit in limits if limit > 0)
