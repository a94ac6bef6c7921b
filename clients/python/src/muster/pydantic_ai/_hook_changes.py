"""Notices whether the hooks or instruction functions of a run change the task's objects. No step records that."""

from collections.abc import Iterator
from contextlib import contextmanager

from ._changed_deps import ChangedDeps
from ._containers import Parts


class HookChanges:
    def __init__(self, deps: ChangedDeps, root: Parts) -> None:
        self._deps = deps
        self._root = root
        self._before = deps.read(root)
        self._steps = 0
        self._has_any = False

    def has_any(self) -> bool:
        self._has_any = self._has_any or (self._steps == 0 and self._deps.has_changed(self._before))
        return self._has_any

    @contextmanager
    def excepted(self) -> Iterator[None]:
        """For a step that records its changes."""
        self.has_any()
        self._steps += 1
        try:
            yield
        finally:
            self._steps -= 1
            if self._steps == 0:
                self._before = self._deps.read(self._root)
