"""Gives each tenant its own entries in the cache of a graph's nodes, whose keys depend only on a node's input."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from langgraph.cache.base import BaseCache, FullKey, Namespace

from .._untrusted import current_work


def _own(keys: Iterable[FullKey]) -> dict[FullKey, FullKey]:
    """The given keys, by their stored form."""
    work = current_work.get()
    tenant = None if work is None else work.headers.get("muster-tenant")
    return {(key[0], key[1] if tenant is None else f"{tenant}/{key[1]}"): key for key in keys}


class TenantCache(BaseCache[Any]):
    """Wraps a cache for a graph that you invoke yourself, so that a task finds only its own tenant's entries."""

    def __init__(self, shared: BaseCache[Any]) -> None:
        super().__init__(serde=shared.serde)
        self._shared = shared

    def get(self, keys: Sequence[FullKey]) -> dict[FullKey, Any]:
        own = _own(keys)
        return {own[key]: value for key, value in self._shared.get(list(own)).items()}

    async def aget(self, keys: Sequence[FullKey]) -> dict[FullKey, Any]:
        own = _own(keys)
        return {own[key]: value for key, value in (await self._shared.aget(list(own))).items()}

    def set(self, pairs: Mapping[FullKey, tuple[Any, int | None]]) -> None:
        self._shared.set({stored: pairs[key] for stored, key in _own(pairs).items()})

    async def aset(self, pairs: Mapping[FullKey, tuple[Any, int | None]]) -> None:
        await self._shared.aset({stored: pairs[key] for stored, key in _own(pairs).items()})

    def clear(self, namespaces: Sequence[Namespace] | None = None) -> None:
        self._shared.clear(namespaces)

    async def aclear(self, namespaces: Sequence[Namespace] | None = None) -> None:
        await self._shared.aclear(namespaces)
